// Package ec2 reads what an operator of Murakumo needs from Amazon EC2, and moves a service from
// one instance to another. Only cmd/murakumo-ec2 uses it: the daemon reaches clouds through
// executables.
//
//	s, err := ec2.Open(ctx, ec2.Settings{Region: "ap-northeast-1"})
//	if err != nil { … }
//	instance, err := s.Metadata.InstanceID(ctx)
//	if err != nil { … }
//	report := s.EC2.Move(ctx, ec2.NewInterface("eni-0a1b", instance, 1), ec2.Rules{})
//
// [Driver] is what murakumo-cloud runs for AWS. Package hetzner has the other driver.
//
// # Client
//
// [Client] is a client of the EC2 Query API. It sends a form with a signature of version 4 and returns
// the XML of the reply as a tree of [Node]. There are no types per action: the SDK's package with
// those takes two minutes to compile, about fifteen actions are needed, and the query command needs
// the untyped form anyway.
//
// # Moving
//
// A [Resource] is an interface ([NewInterface]), an Elastic IP ([NewElasticIP]), a secondary
// private address ([NewPrivateIP]) or a route ([NewRoute]). A [Holding] is the attachment or
// association by which an instance has it. [Client.Move] reads the holding, ends it, takes the
// resource, and reads until it is ours. [Takeover.Step] decides what to do next. It is pure, and
// testdata/takeover has its stories.
//
// The holding is also the lock. An attachment has an ID, and Move detaches only the attachment
// that it read first. EC2 refuses to attach an interface that is attached. When two hosts take an interface
// at the same time, one of them gets it. The other one finds an attachment that is neither the first
// nor its own, and reports that it has lost:
//
//	         read                       read
//	           │                          │
//	A1 held by old host        A1 held by old host
//	           │                          │
//	      detach A1                  detach A1 (already detaching)
//	           │                          │
//	   free: attach ──▶ A2       free: attach ──▶ refused, in use
//	           │                          │
//	   A2, ours: taken          A2, not ours, not A1: lost (exit status 4)
//
// The holding of an IPv6 address has no ID, so the ID of the interface stands for it. If a
// holding ends and begins again on the same interface, that goes unnoticed.
//
// A route and an IPv4 address have no lock. EC2 moves them in one request without a condition, and
// the last host wins. Each host reads again a second later to see whether another host has taken them.
package ec2
