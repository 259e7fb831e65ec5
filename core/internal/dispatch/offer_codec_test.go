package dispatch_test

import (
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core/internal/dispatch"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/validate"
	"github.com/belfry-io/belfry/core/storetype"
)

func longestOffer() dispatch.Offer {
	name := strings.Repeat("n", validate.MaxName)
	return dispatch.Offer{
		From: keyspace.NewID(), To: keyspace.NewID(), Urgent: true,
		Key:     keyPrefix + strings.Repeat("i", validate.MaxID-len("work~")),
		Label:   lane.Label{Queue: name, Priority: -100, Group: name, Handler: "work", Width: 200, Ordered: true},
		Version: 1 << 53, At: scriptStart, Rev: 1 << 53,
	}
}

func TestOfferOfATaskWithTheLongestNamesFitsIntoAKey(t *testing.T) {
	offer := longestOffer()
	key := offer.Encode()
	if got, ok := dispatch.DecodeOffer(key + "\ta later field"); !ok || got != offer || len(key) > storetype.MaxKey {
		t.Errorf("a key of %d bytes was decoded as %+v, want %+v", len(key), got, offer)
	}
}

func FuzzDecodeOffer(f *testing.F) {
	f.Add(new(longestOffer()).Encode())
	f.Add("offer/\t\t\t\t\t0\t0\t0")
	f.Fuzz(func(t *testing.T, key string) {
		offer, ok := dispatch.DecodeOffer(key)
		if again, _ := dispatch.DecodeOffer(offer.Encode()); ok && again != offer {
			t.Errorf("%q was decoded as %+v, and after encoding as %+v", key, offer, again)
		}
	})
}
