package roster

// NeedsSite reports whether the voters outside of a site are too few, even if all of them vote.
func (q Quorum) NeedsSite(site string) bool {
	outside := 0
	for _, v := range q {
		if v.Site != site {
			outside++
		}
	}
	return len(q) > 0 && 2*outside <= len(q)
}

// IsFarFrom reports whether two hosts are known to be in different sites.
func (h Host) IsFarFrom(other Host) bool {
	return h.Site != "" && other.Site != "" && h.Site != other.Site
}
