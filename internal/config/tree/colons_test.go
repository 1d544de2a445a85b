package tree

import (
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestColonsInListWithinBraces(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		values := rapid.SliceOfN(rapid.SampledFrom([]string{
			"10.0.0.1:80", "web:8080", "fd00::1", "2001:db8::1/64", "2001:db8::", "fd00::/8", "::1", "::/0", "tls://10.0.0.1:853#dns", "plain",
		}), 1, 4).Draw(t, "values")
		blank := rapid.SampledFrom([]string{"", " ", "\n  ", " # a comment\n  "}).Draw(t, "blank")
		text := "outer: {list: [" + blank + strings.Join(values, ","+blank) + ", key: value, \"json\":1], next: 1}\n"
		var r Report
		root := r.Parse(NewSource("f", 0, []byte(text)))
		if root == nil {
			t.Fatalf("%q: %v", text, r.Errors())
		}
		items := root.Get("outer").Get("list").Items
		for i, want := range values {
			if items[i].Kind != Scalar || items[i].Text != want {
				t.Fatalf("%q: item %d is %+v", text, i, items[i])
			}
		}
		if pairs := items[len(values):]; pairs[0].Get("key").Text != "value" || pairs[1].Get("json").Text != "1" {
			t.Fatalf("%q: the pairs are %+v", text, pairs)
		}
	})
}
