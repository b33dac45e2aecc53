package consensus

import (
	"context"
	"errors"
	"io/fs"
	"os"
)

// Exists reports whether a member has been opened in dir, and its log was not removed since.
func Exists(dir string) bool {
	_, err := os.Stat((&Config{Dir: dir}).storePath())
	return !errors.Is(err, fs.ErrNotExist)
}

// Bootstrap starts a cluster on a running member whose log is empty. The other members get the list
// with the log, once they have elected this one.
func (n *Node) Bootstrap(members []Member) error {
	return leaderError(n.raft.BootstrapCluster(configurationOf(members)).Error())
}

// ErrMasterPassword is the error of Challenge for a sentinel that fails it.
var ErrMasterPassword = errors.New("the two sentinels do not know the same password for the master: give both the same auth-pass")

// Challenge returns an error unless the sentinel at addr proves that it knows one of
// Passwords.OfMasters. No proof is needed if there is none, or if Passwords.Required is set.
func (n *Node) Challenge(ctx context.Context, addr string) error {
	p := n.cfg.passwords()
	keys := p.challengeKeys(addr)
	if len(keys) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	conn, err := n.connect(ctx, addr, n.termsFor(addr))
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if _, err = (Passwords{All: keys}).logIn(conn); errors.Is(err, errOtherPassword) {
		return ErrMasterPassword
	}
	return err
}

// maxChallengeKeys keeps the proofs within loginLimit.
const maxChallengeKeys = 32

// challengeKeys binds the masters' passwords to the address of the challenged sentinel, so that it
// cannot have another sentinel answer in its place.
func (p Passwords) challengeKeys(addr string) (keys []string) {
	if p.OfMasters == nil {
		return nil
	}
	for _, password := range p.OfMasters() {
		keys = append(keys, addr+" "+password)
	}
	return keys[:min(len(keys), maxChallengeKeys)]
}
