package remote

import (
	"fmt"

	"github.com/belfry-io/belfry/core"
)

// GetInPages returns the records for all keys of q. Each call of getPage must return the records
// for one or more leading keys of its query.
func GetInPages(q core.GetQuery, getPage func(core.GetQuery) ([]core.Record, error)) ([]core.Record, error) {
	all, err := getPage(q)
	if err != nil {
		return nil, err
	}
	for len(all) < len(q.Keys) {
		rest := q
		rest.Keys = q.Keys[len(all):]
		page, err := getPage(rest)
		if err != nil {
			return nil, err
		}
		if len(page) == 0 {
			return nil, fmt.Errorf("the server returned no records for %d keys", len(rest.Keys))
		}
		all = append(all, page...)
	}
	return all, nil
}
