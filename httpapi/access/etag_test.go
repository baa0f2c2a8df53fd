package access

import "testing"

func FuzzTags(f *testing.F) {
	for _, s := range []string{`"1"`, `W/"1"`, `"1", "2"`, `1`, `"`, `""`, `"a"b"`, `,`} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, header string) {
		tags, ok := parseTags(header)
		if ok && len(tags) == 0 {
			t.Errorf("%q gives no tag and no error", header)
		}
	})
}
