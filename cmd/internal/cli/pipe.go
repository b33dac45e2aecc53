package cli

import (
	"bufio"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"holdfast/backend/resp"
)

// Pipe streams RESP or inline requests from a reader to the server and counts the replies. It sends a
// final ECHO to recognize the last reply. Once everything is sent, Pipe gives up if nothing arrives
// for the duration silence; 0 means no limit.
func (c *Client) Pipe(ctx context.Context, in io.Reader, silence time.Duration) error {
	conn, raw, err := c.opts.dial(ctx, c.errs, nil)
	if err != nil {
		return err
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	mark := rand.Text()
	sent := make(chan error, 1)
	go func() { // the goroutine exits at the end of the input, or when a write fails
		w := bufio.NewWriterSize(raw, 64<<10)
		_, err := io.Copy(w, decoded(in))
		if err == nil {
			_, err = w.Write(resp.AppendCommand([]byte("\r\n"), "ECHO", mark))
		}
		sent <- errors.Join(err, w.Flush())
	}()
	count := pipeCount{out: c.out, errs: c.errs}
	if err := count.read(raw, mark, silence, sent); err != nil {
		return err
	}
	fmt.Fprintf(c.out, "Last reply received from server.\nerrors: %d, replies: %d\n", count.errors, count.replies)
	if count.errors > 0 {
		return ErrReply
	}
	return nil
}

// pipeTick is how often the reader checks, while no reply arrives, whether sending has finished.
const pipeTick = 100 * time.Millisecond

// pipeCount counts the replies and errors received in --pipe mode.
type pipeCount struct {
	out, errs       io.Writer
	errors, replies int
}

// read counts the replies on conn until it receives the reply to the final ECHO, whose text equals
// mark.
func (p *pipeCount) read(conn net.Conn, mark string, silence time.Duration, sent chan error) error {
	var replies resp.Replies
	buf, heard := make([]byte, 0, 64<<10), time.Now()
	transferred := func() { fmt.Fprintln(p.out, "All data transferred. Waiting for the last reply...") }
	for {
		if len(buf) == cap(buf) {
			buf = append(buf, make([]byte, len(buf))...)[:len(buf)]
		}
		_ = conn.SetReadDeadline(time.Now().Add(pipeTick))
		n, err := conn.Read(buf[len(buf):cap(buf)])
		buf = buf[:len(buf)+n]
		select {
		case failed := <-sent:
			if failed != nil {
				return failed
			}
			transferred()
			heard, sent = time.Now(), nil
		default:
		}
		switch quiet := errors.Is(err, os.ErrDeadlineExceeded); {
		case err == nil:
			heard = time.Now()
		case !quiet:
			return fmt.Errorf("connection failed before all replies arrived: %w (%d errors, %d replies)", err, p.errors, p.replies)
		case sent == nil && silence > 0 && time.Since(heard) > silence:
			return fmt.Errorf("no replies for %v: exiting (%d errors, %d replies)", silence, p.errors, p.replies)
		}
		took, done, err := p.take(&replies, buf, mark)
		if done && sent != nil {
			transferred() // the last reply arrived before the sender reported completion
		}
		if err != nil || done {
			return err
		}
		buf = buf[:copy(buf, buf[took:])]
	}
}

// take counts the complete replies in buf and returns the number of bytes consumed. It stops with done
// set when it finds the reply to the final ECHO, whose text equals mark.
func (p *pipeCount) take(replies *resp.Replies, buf []byte, mark string) (took int, done bool, err error) {
	for {
		size, err := replies.Next(buf[took:])
		if err != nil || size == 0 {
			return took, false, err
		}
		v, err := resp.Parse(buf[took : took+size])
		if err != nil {
			return took, false, err
		}
		if took += size; v.Text == mark {
			return took, true, nil
		}
		p.count(v)
	}
}

func (p *pipeCount) count(v resp.Value) {
	p.replies++
	if v.Err() != nil {
		p.errors++
		fmt.Fprintln(p.errs, v.Text)
	}
}
