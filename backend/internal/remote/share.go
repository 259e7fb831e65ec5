package remote

// minPage is the size below which a due page is not cut short, unless its limit is lower.
const minPage = 32

// ReadShares returns a page of up to limit due index entries and reports whether more may follow.
// The read function must read up to share entries from each stripe and [Merge] them.
//
// Entries beyond the page would be discarded and read again, so ReadShares requests only slightly
// more than each stripe's share of the page. If the entries are concentrated in a few stripes, that
// page is very short, and ReadShares reads it again with a larger share.
func ReadShares[T any](limit, stripes int, read func(share int) ([]T, bool, error)) (page []T, more bool, err error) {
	large := min(limit, max(5*limit/(4*stripes)+8, minPage))
	page, more, err = read(min(large, 2*limit/stripes+4))
	if err == nil && more && len(page) < large {
		return read(large)
	}
	return page, more, err
}
