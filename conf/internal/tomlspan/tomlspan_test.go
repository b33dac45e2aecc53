package tomlspan

import "testing"

func TestScanTOML(t *testing.T) {
	o := Scan("a=1\r\n\"b c\" = '''x\n'''' # y\n[t.u]\n  v = [ # ]\n 1 ]\nw.z = {q=\"}\"}\n[[m]]\nx = \"\"\"\n\\\"\"\"\"\n[[m]]\nx = 2")
	want := map[string]int{"a": 1, "b c": 2, "t.u.v": 5, "t.u.w.z": 7, "m[0].x": 9, "m[1].x": 12}
	for _, k := range o.Keys {
		if want[k.Path] != k.Line {
			t.Errorf("%q is on line %d, want %d", k.Path, k.Line, want[k.Path])
		}
	}
	if len(o.Keys) != len(want) {
		t.Errorf("found %d keys, want %d", len(o.Keys), len(want))
	}
	// A table, a key inside an inline table, and a missing key.
	for path, want := range map[string]int{"m[1]": 11, "t.u.w.z.q": 7, "zz": 0} {
		if got := o.Line(path); got != want {
			t.Errorf("Line(%q) = %d, want %d", path, got, want)
		}
	}
}

func FuzzScanTOML(f *testing.F) {
	f.Add("a = \"\"\"\n[b\n'")
	f.Add("[[m]]\nx = [1,\n2] # c\n\"k\".z = '")
	f.Fuzz(func(t *testing.T, src string) {
		o := Scan(src)
		for _, s := range o.Keys {
			if s.Start > s.Value || s.Value > s.ValueEnd || s.ValueEnd > s.End || s.End > len(src) {
				t.Errorf("%q: spans out of order: %+v", src, s)
			}
		}
	})
}
