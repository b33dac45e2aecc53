package backend

// Plant changes the node's data as a fault would: the write is neither replicated nor noticed.
func (n *Node) Plant(words ...string) error {
	var args [][]byte
	for _, word := range words {
		args = append(args, []byte(word))
	}
	n.Mu.Lock()
	defer n.Mu.Unlock()
	n.applying, n.muted = true, true
	n.refreshFlags()
	err := n.replay(0, args)
	n.applying, n.muted = false, false
	n.refreshFlags()
	return err
}
