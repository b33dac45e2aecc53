package reload

import (
	"net"
	"os"
	"syscall"

	"holdfast/backend/netio/unixmsg"
)

// Inbox is the new process's end of a reload: it receives offers and answers them.
type Inbox struct{ *unixmsg.Conn }

// Arrival is an offer that this process has accepted: a client with its connections, or a batch of clients.
type Arrival struct {
	Client *Client
	Conns  []net.Conn // the client's own connection, then the one that it has to the master, if any
	Batch  []*BatchItem
}

// Arrivals accepts offers until the previous process exits. It rejects those whose connections cannot be used.
func (in Inbox) Arrivals(yield func(Arrival) bool) {
	for {
		a := Arrival{Client: new(Client)}
		files, err := in.Receive(a.Client)
		if err != nil {
			return
		}
		if a.Client.ID == BatchID {
			a.Batch, err = in.receiveBatch(a.Client.BatchSize)
		} else {
			a.Conns, err = connsOf(files, a.Client.connections())
		}
		if !in.confirm(a.Client.ID, err) {
			CloseConns(a.Conns)
			for _, item := range a.Batch {
				CloseConns(item.Conns)
			}
		} else if !yield(a) {
			return
		}
	}
}

// receiveBatch reads size items. If the connections of one cannot be used, it still reads the others before it returns
// the error.
func (in Inbox) receiveBatch(size int) (items []*BatchItem, unusable error) {
	for range size {
		item := new(BatchItem)
		files, err := in.Receive(item)
		if err != nil {
			return items, err
		}
		if item.Conns, err = connsOf(files, item.connections()); err != nil {
			unusable = err
		}
		items = append(items, item)
	}
	return items, unusable
}

// confirm accepts the offer with the given id if refusal is nil, and rejects it otherwise. It reports whether
// this process now owns the clients.
func (in Inbox) confirm(id int64, refusal error) bool {
	answer := Taken{ID: id}
	if refusal != nil {
		answer.Refused = refusal.Error()
	}
	return in.Send(answer) == nil && refusal == nil
}

// connsOf converts received file descriptors into connections, and closes the files. It fails if fewer
// than want descriptors have arrived.
func connsOf(files []*os.File, want int) (conns []net.Conn, err error) {
	defer unixmsg.CloseAll(files)
	if len(files) < want { // the kernel drops received descriptors that exceed the open file limit
		return nil, syscall.EMFILE
	}
	for _, f := range files {
		c, err := net.FileConn(f)
		if err != nil {
			CloseConns(conns)
			return nil, err
		}
		conns = append(conns, c)
	}
	return conns, nil
}

// CloseConns closes connections that will not be adopted.
func CloseConns(all []net.Conn) {
	for _, c := range all {
		c.Close()
	}
}
