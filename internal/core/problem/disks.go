package problem

// This file has the rows about the proof that units have left their devices.

var (
	LeaseKept = Define[OfAlias](Row{
		Code: "lease-kept", Kind: KindService, Severity: Critical, Effect: Blocks, Spread: Shared, Explains: []Code{NoLease.Code},
		Title: "{host} keeps the lease of {alias}, so no other host takes over", Reason: "a unit did not stop, and there is no fence",
		Remedy: "End what keeps the unit from stopping, or reboot that host. Do not stop only its daemon: the next host would start beside the unit.",
	})
	DeviceOnStandby = Define[MountedDevice](Row{
		Code: "device-on-standby", Kind: KindService, Severity: Critical, Effect: Stops, Firsthand: true,
		Title: "{device} of {alias} is mounted at {place} on {host}, which is not active", Reason: "two mounts destroy a file system",
		Remedy: "Unmount it there. If another host had it mounted, too, stop the service and check the file system.",
	})
	DeviceMissing = Define[Device](Row{
		Code: "device-missing", Kind: KindConfiguration, Severity: Warning,
		Title: "{device} of {alias} is no block device on {host}", Reason: "so it always counts as free",
		Remedy: "Correct devices in the file, and reload. lsblk --paths lists the devices.",
	})
)

// Device is an entry of the key devices.
type Device struct{ Alias, Device string }

// MountedDevice is a device of an alias, and where it is mounted.
type MountedDevice struct{ Alias, Device, Place string }
