package sdk

import (
	"errors"
	"net/netip"
	"reflect"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/smithy-go"

	"murakumo/internal/ec2/cloudtest"
)

func startEC2(t *testing.T, c cloudtest.Config) (*cloudtest.Fake, *ec2.Client) {
	f, url := start(t, c)
	return f, ec2.New(ec2.Options{
		Region: cloudtest.Region, BaseEndpoint: &url, Retryer: aws.NopRetryer{},
		Credentials: credentials.NewStaticCredentialsProvider(cloudtest.AccessKey, cloudtest.Token, ""),
	})
}

func filter(name, value string) types.Filter {
	return types.Filter{Name: &name, Values: []string{value}}
}

func codeOf(err error) string {
	if e, ok := errors.AsType[smithy.APIError](err); ok {
		return e.ErrorCode()
	}
	return ""
}

func TestAWSPrivateIP(t *testing.T) {
	f, c := startEC2(t, cloudtest.Config{Kind: cloudtest.AWSPrivate})
	ctx, addresses := t.Context(), []string{f.Address.String()}
	found, err := c.DescribeNetworkInterfaces(ctx, &ec2.DescribeNetworkInterfacesInput{
		Filters: []types.Filter{filter("addresses.private-ip-address", addresses[0]), filter("subnet-id", "subnet-1")},
	})
	check(t, err)
	if len(found.NetworkInterfaces) != 1 {
		t.Fatalf("%d interfaces", len(found.NetworkInterfaces))
	}
	from := found.NetworkInterfaces[0]
	equal(t, "holder", aws.ToString(from.Attachment.InstanceId), "i-0")
	equal(t, "source check", aws.ToBool(from.SourceDestCheck), true)
	equal(t, "primary address", aws.ToBool(from.PrivateIpAddresses[0].Primary), true)

	f.Stop(0)
	instances, err := c.DescribeInstances(ctx, &ec2.DescribeInstancesInput{
		Filters: []types.Filter{filter("network-interface.network-interface-id", *from.NetworkInterfaceId)},
	})
	check(t, err)
	equal(t, "state", instances.Reservations[0].Instances[0].State.Name, types.InstanceStateNameStopped)

	assign := &ec2.AssignPrivateIpAddressesInput{NetworkInterfaceId: new("eni-1"), PrivateIpAddresses: addresses}
	_, err = c.AssignPrivateIpAddresses(ctx, assign)
	equal(t, "an address of another interface", codeOf(err), "InvalidIPAddress.InUse")
	_, err = c.AssignPrivateIpAddresses(ctx, &ec2.AssignPrivateIpAddressesInput{NetworkInterfaceId: new("eni-2"), PrivateIpAddresses: addresses, AllowReassignment: new(true)})
	check(t, err)
	equal(t, "holder after a reassignment", f.Holder(), 2)
	found, err = c.DescribeNetworkInterfaces(ctx, &ec2.DescribeNetworkInterfacesInput{NetworkInterfaceIds: []string{"eni-2"}})
	check(t, err)
	moved := found.NetworkInterfaces[0].PrivateIpAddresses[2]
	equal(t, "the Elastic IP has moved along", aws.ToString(moved.Association.PublicIp), cloudtest.ElasticIP.String())

	_, err = c.UnassignPrivateIpAddresses(ctx, &ec2.UnassignPrivateIpAddressesInput{NetworkInterfaceId: new("eni-2"), PrivateIpAddresses: addresses})
	check(t, err)
	_, err = c.AssignPrivateIpAddresses(ctx, assign)
	check(t, err)
	equal(t, "holder after assign", f.Holder(), 1)
	equal(t, "holder of the Elastic IP after unassign", f.HolderOf(cloudtest.ElasticIP), cloudtest.Nobody)

	f.Set(cloudtest.Faults{Throttle: 1})
	_, err = c.AssignPrivateIpAddresses(ctx, assign)
	equal(t, "throttled", retry.IsErrorThrottles(retry.DefaultThrottles).IsErrorThrottle(err), aws.TrueTernary)
}

func TestAWSIPv6(t *testing.T) {
	f, c := startEC2(t, cloudtest.Config{Kind: cloudtest.AWSPrivate, Address: netip.MustParseAddr("2001:db8:0:1::100")})
	ctx, addresses := t.Context(), []string{f.Address.String()}
	_, err := c.UnassignIpv6Addresses(ctx, &ec2.UnassignIpv6AddressesInput{NetworkInterfaceId: new("eni-0"), Ipv6Addresses: addresses})
	check(t, err)
	_, err = c.AssignIpv6Addresses(ctx, &ec2.AssignIpv6AddressesInput{NetworkInterfaceId: new("eni-1"), Ipv6Addresses: addresses})
	check(t, err)
	equal(t, "holder", f.Holder(), 1)

	f.Obstruct(1, cloudtest.MainAddress)
	found, err := c.DescribeNetworkInterfaces(ctx, &ec2.DescribeNetworkInterfacesInput{Filters: []types.Filter{filter("ipv6-addresses.ipv6-address", addresses[0])}})
	check(t, err)
	equal(t, "primary address", aws.ToBool(found.NetworkInterfaces[0].Ipv6Addresses[0].IsPrimaryIpv6), true)
	_, err = c.UnassignIpv6Addresses(ctx, &ec2.UnassignIpv6AddressesInput{NetworkInterfaceId: new("eni-0"), Ipv6Addresses: addresses})
	equal(t, "unassign a primary address", codeOf(err), "InvalidParameterValue")
}

// The driver moves an IPv6 address in two calls only because EC2 cannot reassign one.
func TestAWSReassignsNoIPv6(t *testing.T) {
	if _, ok := reflect.TypeFor[ec2.AssignIpv6AddressesInput]().FieldByName("AllowReassignment"); ok {
		t.Error("AssignIpv6Addresses has AllowReassignment now: use it in the driver and in the fake")
	}
}

// The driver tests these permissions in another way only because the actions have no dry run.
func TestAWSHasNoDryRun(t *testing.T) {
	for _, input := range []any{
		ec2.AssignPrivateIpAddressesInput{}, ec2.UnassignPrivateIpAddressesInput{}, ec2.AssignIpv6AddressesInput{}, ec2.UnassignIpv6AddressesInput{},
	} {
		if _, ok := reflect.TypeOf(input).FieldByName("DryRun"); ok {
			t.Errorf("%T has DryRun now: use it in the driver and in the fake", input)
		}
	}
}

func TestAWSElasticIP(t *testing.T) {
	f, c := startEC2(t, cloudtest.Config{Kind: cloudtest.AWSElastic})
	ctx := t.Context()
	found, err := c.DescribeAddresses(ctx, &ec2.DescribeAddressesInput{PublicIps: []string{f.Address.String()}})
	check(t, err)
	ip := found.Addresses[0]
	equal(t, "holder", aws.ToString(ip.NetworkInterfaceId), "eni-0")

	associate := &ec2.AssociateAddressInput{AllocationId: ip.AllocationId, NetworkInterfaceId: new("eni-1"), AllowReassociation: new(false), DryRun: new(true)}
	_, err = c.AssociateAddress(ctx, associate)
	equal(t, "dry run", codeOf(err), "DryRunOperation")
	associate.DryRun = nil
	_, err = c.AssociateAddress(ctx, associate)
	equal(t, "an address of another interface", codeOf(err), "Resource.AlreadyAssociated")
	_, err = c.DisassociateAddress(ctx, &ec2.DisassociateAddressInput{AssociationId: ip.AssociationId})
	check(t, err)
	_, err = c.AssociateAddress(ctx, associate)
	check(t, err)
	equal(t, "holder after associate", f.Holder(), 1)
}

func TestAWSRoutes(t *testing.T) {
	f, c := startEC2(t, cloudtest.Config{Kind: cloudtest.AWSRoute})
	ctx, prefix := t.Context(), f.Address.String()+"/32"
	f.Set(cloudtest.Faults{PageSize: 1})
	tables := 0
	for pages := ec2.NewDescribeRouteTablesPaginator(c, &ec2.DescribeRouteTablesInput{
		Filters: []types.Filter{filter("vpc-id", "vpc-1"), filter("route.destination-cidr-block", prefix)},
	}); pages.HasMorePages(); {
		page, err := pages.NextPage(ctx)
		check(t, err)
		for _, table := range page.RouteTables {
			tables++
			for _, r := range table.Routes {
				if aws.ToString(r.DestinationCidrBlock) == prefix && aws.ToString(r.NetworkInterfaceId) == "eni-0" {
					_, err := c.ReplaceRoute(ctx, &ec2.ReplaceRouteInput{RouteTableId: table.RouteTableId, DestinationCidrBlock: &prefix, NetworkInterfaceId: new("eni-1")})
					check(t, err)
				}
			}
		}
	}
	equal(t, "tables, one of them with a gateway", tables, 3)
	equal(t, "holder", f.Holder(), 1)
}
