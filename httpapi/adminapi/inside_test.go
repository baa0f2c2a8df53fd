package adminapi

import (
	"testing"
	"time"
)

func FuzzDuration(f *testing.F) {
	for _, s := range []string{`"10m"`, `600`, `"600"`, `-1`, `1.5`, `1e99`, `null`, `"-5s"`, `""`, `{}`, `"`} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		d, err := decodeDuration("ttl", raw, time.Minute)
		if err == nil && d < 0 {
			t.Errorf("%q is taken for %v", raw, d)
		}
	})
}
