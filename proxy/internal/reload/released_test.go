package reload

import (
	"encoding/json"
	"errors"
	"os"
	"testing"
)

// The files in testdata hold each message as release b02a6a6 writes it, with every field set. This process must
// read all of it, and write it under the same names. It may add fields.
func TestMessagesKeepTheirReleasedForm(t *testing.T) {
	for name, message := range map[string]any{"welcome": new(Welcome), "ready": new(Ready), "taken": new(Taken), "client": new(Client), "batchitem": new(BatchItem)} {
		released, err := os.ReadFile("testdata/" + name + ".json")
		if err != nil {
			t.Fatal(err)
		}
		if err := json.Unmarshal(released, message); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		again, _ := json.Marshal(message)
		var want, got any
		if err := errors.Join(json.Unmarshal(released, &want), json.Unmarshal(again, &got)); err != nil {
			t.Fatal(err)
		}
		checkContains(t, name, got, want)
	}
}

func checkContains(t *testing.T, path string, got, want any) {
	gotFields, _ := got.(map[string]any)
	gotList, _ := got.([]any)
	switch want := want.(type) {
	case map[string]any:
		for name, v := range want {
			checkContains(t, path+"."+name, gotFields[name], v)
		}
	case []any:
		if len(gotList) != len(want) {
			t.Errorf("%s is %v, want %v", path, got, want)
			return
		}
		for i, v := range want {
			checkContains(t, path, gotList[i], v)
		}
	default:
		if got != want {
			t.Errorf("%s is %v, want %v", path, got, want)
		}
	}
}
