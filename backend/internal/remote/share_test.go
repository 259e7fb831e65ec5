package remote

import (
	"cmp"
	"testing"
)

func TestReadShares(t *testing.T) {
	t.Parallel()
	const limit, stripes = 16, 64
	for _, used := range []int{1, 2, stripes} {
		read := 0
		page, more, err := ReadShares(limit, stripes, func(share int) ([]int, bool, error) {
			m := Merge[int]{Limit: limit, Compare: cmp.Compare[int]}
			for stripe := range used {
				part := make([]int, share)
				for i := range part {
					part[i] = i*used + stripe
				}
				m.Add(part, true)
				read += share
			}
			page, more := m.Result()
			return page, more, nil
		})
		if err != nil || !more || len(page) != limit || page[limit-1] != limit-1 || read > 4*stripes {
			t.Errorf("%d stripes in use: read %d entries for the page %v, more %t, error %v", used, read, page, more, err)
		}
	}
}
