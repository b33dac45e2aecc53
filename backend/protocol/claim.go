package protocol

import "strings"

// Claim says that the sentinel at the raft address Addr counts the reporting sentinel as a member of a
// group that the reporting one does not know. Sentinels list their claims in the field ClaimsField of
// their reply to HOLDFAST HELLO.
type Claim struct {
	Addr string
	Kind ClaimKind
}

// ClaimKind says how the raft log of a claiming sentinel relates to that of the claimed one.
type ClaimKind string

// The kinds of claims.
const (
	OtherLog ClaimKind = "other" // it is of another log generation
	LaterLog ClaimKind = "later" // it is the same log, with a later list of members
	SameLog  ClaimKind = "same"  // it is the same log; a sentinel of an earlier release does not say how old its list is
)

// ClaimsField names the field that holds the result of FormatClaims.
const ClaimsField = "claims"

// FormatClaims returns the claims as words of the form kind=host:port.
func FormatClaims(all []Claim) string {
	var words []string
	for _, c := range all {
		words = append(words, string(c.Kind)+"="+c.Addr)
	}
	return strings.Join(words, " ")
}

// ParseClaims reads what FormatClaims wrote.
func ParseClaims(text string) (all []Claim) {
	for word := range strings.FieldsSeq(text) {
		kind, addr, _ := strings.Cut(word, "=")
		all = append(all, Claim{Addr: addr, Kind: ClaimKind(kind)})
	}
	return all
}
