package peer

import (
	"errors"
	"slices"
	"strings"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

var errLogIn = errors.New("cannot log in")

// searchError has the failure at each address that was asked for the master. It does not wrap them: the reply of a
// surviving replica must not pass for a reply of the master.
type searchError []error

func (e searchError) Error() string {
	var texts []string
	for _, err := range e {
		texts = append(texts, err.Error())
	}
	slices.Sort(texts)
	return "found no master: " + strings.Join(texts, "; ")
}

// IsDenial reports whether the peer runs, but could not be asked because of a password, a permission or TLS. It may
// then have a master that takes writes.
func IsDenial(err error) bool {
	if search, is := errors.AsType[searchError](err); is {
		return slices.ContainsFunc(search, IsDenial)
	}
	reply, _ := errors.AsType[resp.Error](err)
	return errors.Is(err, errLogIn) || protocol.IsTLSRejection(err) || expectsTLS(err) || strings.HasPrefix(string(reply), "NOPERM ")
}

func expectsTLS(err error) bool {
	reply, _ := errors.AsType[resp.Error](err)
	return strings.HasPrefix(string(reply), protocol.PhraseExpectsTLS)
}
