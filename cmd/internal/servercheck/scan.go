package servercheck

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"holdfast/backend/client"
	"holdfast/backend/resp"
)

// batchSize is the COUNT of each SCAN. It is small, so that the server's other clients hardly wait.
const batchSize = "250"

// Keys describes the keys of one type.
type Keys struct {
	Count   int64
	Example string // the name of the first key found
	DB      int    // the database of Example
}

// scanner counts a server's keys by type. Neither SCAN nor TYPE changes a key's access time.
type scanner struct {
	conn        *client.Conn
	limit, seen uint64 // a limit of 0 means all keys
	types       map[string]Keys
}

// databasesIn returns the numbers of the databases that hold keys, in ascending order.
func databasesIn(info resp.Info) (dbs []int) {
	for name := range info {
		digits, ok := strings.CutPrefix(name, "db")
		if db, err := strconv.Atoi(digits); ok && err == nil {
			dbs = append(dbs, db)
		}
	}
	slices.Sort(dbs)
	return dbs
}

// scan visits the databases, which must be in ascending order. After an error, replies may be pending.
func (s *scanner) scan(ctx context.Context, dbs []int) error {
	for _, db := range dbs {
		if db != 0 {
			if _, err := s.conn.Do(ctx, "SELECT", strconv.Itoa(db)); err != nil {
				return fmt.Errorf("SELECT %d failed: %w", db, err)
			}
		}
		if err := s.scanSelected(ctx, db); err != nil {
			return err
		}
	}
	return nil
}

func (s *scanner) scanSelected(ctx context.Context, db int) error {
	for cursor := "0"; ; {
		page, err := s.conn.Do(ctx, "SCAN", cursor, "COUNT", batchSize)
		if err != nil {
			return fmt.Errorf("SCAN failed: %w", err)
		}
		if len(page.Elems) != 2 {
			return errors.New("the reply to SCAN is not a cursor and a list")
		}
		if err := s.count(ctx, db, page.Elems[1].Strings()); err != nil {
			return err
		}
		if cursor = page.Elems[0].Text; cursor == "0" {
			return nil
		}
	}
}

func (s *scanner) count(ctx context.Context, db int, names []string) error {
	for _, name := range names {
		s.conn.Send("TYPE", name)
	}
	for _, name := range names {
		if s.seen++; s.limit > 0 && s.seen > s.limit {
			return fmt.Errorf("the scan stopped at --max-keys %d", s.limit)
		}
		kind, err := s.conn.Receive(ctx)
		if err != nil {
			return fmt.Errorf("TYPE failed: %w", err)
		}
		if kind.Text == "none" { // the key was deleted after SCAN returned it
			continue
		}
		keys, known := s.types[kind.Text]
		if !known {
			keys = Keys{Example: name, DB: db}
		}
		keys.Count++
		s.types[kind.Text] = keys
	}
	return nil
}
