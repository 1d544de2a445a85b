package database

// LittleSpace returns the free bytes below which a disk of some size is reported: a tenth of it, and 20 GiB at most.
func LittleSpace(size uint64) uint64 { return min(size/10, 20<<30) }
