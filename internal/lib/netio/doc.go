// Package netio is the only package with unsafe and raw system calls: TCP sockets
// by descriptor, a poller and pipes for the load balancer, UDP in batches for DNS,
// and the requests and packets that add and announce a virtual IP.
//
// Calls that cannot block bypass the Go scheduler, which would cost as much as some of
// them take. Calls that can block do not, so a waiting goroutine delays neither garbage
// collection nor other goroutines.
package netio
