# Each way in which the present programs behave differently from a release: see README.md.

- reason: After a crash, the service of a standby may still be a primary.
  changelog: "`on-inactivate` also runs when a host starts"
  releases: [eae21e5]
  stories:
    service-dies:
      "a: daemon starts":
        hooks on a: promote 10.0.0.11 web active (start)
      "b: daemon starts":
        hooks on b: none

- reason: Clients must not stay with a backend that is known to be broken, if the file asks for cut.
  changelog: "`on-inactive: cut` also resets connections to a backend that fails its check"
  releases: [eae21e5, e652b9af, 99d0c34f]
  stories:
    backend-fails-cut:
      3s pass:
        the client that stays: b

- reason: A cloud can need a minute for a move, and killing the hook does not end that move.
  changelog: For a hook that calls a cloud, `activate-timeout` is 55 s
  releases: [eae21e5, e652b9af, 99d0c34f]
  stories:
    cloud-hook-is-slow:
      10s pass:
        holders of 10.0.0.100: b
        hooks on b: promote 10.0.0.12 app active (failover)
      a$ rm slow:
        holders of 10.0.0.100: b

- reason: In a partition, two hosts could take an interface from each other again and again.
  changelog: If `verify` begins to fail just after a standby has fallen silent, `on-activate` waits
  releases: [eae21e5, e652b9af, 99d0c34f]
  stories:
    cloud-verify-without-standby:
      12s pass:
        hooks on a: attach 10.0.0.11 app active (reassert)

- reason: The listener took the port, and the service on its host could not start again.
  changelog: only to a backend that it has seen listening at all addresses
  releases: [eae21e5, e652b9af, 99d0c34f]
  stories:
    own-backend-needs-the-port:
      6s pass:
        clients of 10.0.0.100:80: b
      "a: daemon restarts":
        clients of 10.0.0.100:80: b

- reason: A mistake of that release. A listener waited for a backend that had never needed its port.
  changelog: listens while that backend is down
  releases: [e880935e]
  stories:
    own-backend-is-down:
      "a: daemon restarts":
        clients of 10.0.0.100:80: refused

- reason: A mistake of that release. It refused a file that had worked.
  changelog: "`listen: 0.0.0.0` with such a backend is a warning again"
  releases: [e880935e]
  stories:
    listener-among-backends:
      a$ mrkmctl -t murakumo.yml:
        exit status: "1"
      "a: daemon starts":
        clients of 10.0.0.11:80: refused

- reason: A mistake of that release. A precaution for clouds left an ordinary service down.
  changelog: When `verify` fails while a standby is silent, `on-activate` runs at once
  releases: [e880935e]
  stories:
    verify-without-standby:
      12s pass:
        hooks on a: none

- reason: A mistake of that release. A flag of murakumo init made the abbreviation ambiguous.
  changelog: Each abbreviation of a flag of `murakumo` that any release accepted works
  releases: [e880935e]
  stories:
    command-lines:
      a$ murakumo --re 10.0.0.2 --version:
        exit status: "2"

- reason: The exit status is the gate for a reboot, and that reboot stopped the service.
  changelog: "`mrkmctl drain` without a name still drains, but ends with 1"
  releases: [eae21e5, e652b9af, 99d0c34f, e880935e]
  stories:
    drain-of-the-last-host:
      a$ mrkmctl --drain:
        exit status: "0"

- reason: The last host keeps the virtual IP although its check fails. Only the order of two messages took it from all hosts.
  changelog: If a check began to fail on all hosts at once, as a wrong one does, the virtual IP could end on no host
  releases: [e652b9af, 99d0c34f, e880935e]
  stories:
    check-is-wrong:
      3s pass:
        holders of 10.0.0.100: none
