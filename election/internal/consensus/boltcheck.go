package consensus

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"math"
)

// bbolt maps its file into memory and trusts every offset in it, so a damaged file ends the process with SIGBUS, a panic
// or an endless loop. Tx.Check does not help: it has the same trust, in a goroutine whose panic cannot be recovered. This
// file verifies the structure (bbolt's format version 2) on a copy in ordinary memory before bbolt opens the file.

const (
	pageHeaderSize   = 16 // ID, type, number of elements, number of overflow pages
	elementSize      = 16
	bucketHeaderSize = 16 // root page, sequence
	metaSize         = 64 // the last 8 bytes are a checksum

	branchPage   = 0x01
	leafPage     = 0x02
	freelistPage = 0x10
)

func u16(b []byte) uint64 { return uint64(binary.NativeEndian.Uint16(b)) }
func u32(b []byte) uint64 { return uint64(binary.NativeEndian.Uint32(b)) }
func u64(b []byte) uint64 { return binary.NativeEndian.Uint64(b) }

// boltMeta is the content of page 0 or 1, which transactions write alternately.
type boltMeta struct{ version, pageSize, root, freelist, pages, txid uint64 }

// newestMeta returns the meta page that bbolt will use, and how many of the two are valid.
func newestMeta(file []byte) (newest boltMeta, valid int) {
	for at := uint64(0); at+pageHeaderSize+metaSize <= uint64(len(file)); at = max(2*at, 1024) { // the page size is unknown, so try each possible offset of page 1
		b, sum := file[at+pageHeaderSize:], fnv.New64a()
		sum.Write(b[:metaSize-8])
		m := boltMeta{version: u32(b[4:]), pageSize: u32(b[8:]), root: u64(b[16:]), freelist: u64(b[32:]), pages: u64(b[40:]), txid: u64(b[48:])}
		if sum.Sum64() != u64(b[metaSize-8:]) || m.pageSize < 1024 || at != 0 && at != m.pageSize {
			continue
		}
		if valid++; valid == 1 || m.txid > newest.txid {
			newest = m
		}
	}
	return newest, valid
}

// checkBolt returns an error unless bbolt can safely read and update the file.
func checkBolt(file []byte) error {
	meta, valid := newestMeta(file)
	if valid == 0 {
		return errors.New("the file has no valid header")
	}
	if meta.version > 2 {
		return errNewerFormat
	}
	if uint64(len(file))/meta.pageSize < meta.pages {
		return fmt.Errorf("the file is truncated: it ends after %d of %d bytes", len(file), meta.pages*meta.pageSize)
	}
	c := boltCheck{boltMeta: meta, file: file, seen: make([]bool, meta.pages)}
	if _, err := c.tree(meta.root, &bucketWalk{top: true}); err != nil {
		return err
	}
	return c.freePages()
}

// boltCheck holds the state of one structural check of a bbolt file.
type boltCheck struct {
	boltMeta
	file []byte
	seen []bool // whether each page has been referenced already, by page ID
}

// bucketWalk tracks the traversal of one bucket's B+tree, so that the order of its keys can be
// checked.
type bucketWalk struct {
	top     bool // this is the root bucket, whose values are all buckets
	lastKey []byte
}

// claim marks a page as referenced. It fails if the page is out of range or was referenced before,
// which also rules out cycles.
func (c *boltCheck) claim(id uint64) error {
	if id < 2 || id >= c.pages || c.seen[id] {
		return fmt.Errorf("invalid reference to page %d of the database file: the page is out of range or referenced twice", id)
	}
	c.seen[id] = true
	return nil
}

// page returns a page together with its overflow pages, and marks them all as referenced.
func (c *boltCheck) page(id uint64) ([]byte, error) {
	if err := c.claim(id); err != nil {
		return nil, err
	}
	page := c.file[id*c.pageSize:]
	if u64(page) != id {
		return nil, fmt.Errorf("page %d has an invalid header", id)
	}
	overflow := u32(page[12:])
	for i := range overflow {
		if err := c.claim(id + 1 + i); err != nil {
			return nil, err
		}
	}
	return page[:(1+overflow)*c.pageSize], nil
}

var errElements = errors.New("a page has invalid elements: its keys and values are malformed")

func (c *boltCheck) tree(id uint64, walk *bucketWalk) (firstKey []byte, err error) {
	page, err := c.page(id)
	if err != nil {
		return nil, err
	}
	return c.node(page, walk)
}

// node verifies a branch or leaf page and everything below it.
func (c *boltCheck) node(page []byte, walk *bucketWalk) (firstKey []byte, err error) {
	elements, ok := elementsOf(page)
	if !ok {
		return nil, errElements
	}
	for _, e := range elements {
		if u16(page[8:]) == leafPage {
			err = c.leaf(e, walk)
		} else {
			err = c.branch(e, walk)
		}
		if err != nil {
			return nil, err
		}
	}
	if len(elements) == 0 {
		return nil, nil
	}
	return elements[0].key, nil
}

func (c *boltCheck) branch(e boltElement, walk *bucketWalk) error {
	firstKey, err := c.tree(e.child, walk)
	if err == nil && !bytes.Equal(firstKey, e.key) {
		return fmt.Errorf("page %d does not match its parent page in the database file: they disagree on the first key", e.child)
	}
	return err
}

func (c *boltCheck) leaf(e boltElement, walk *bucketWalk) (err error) {
	if bytes.Compare(walk.lastKey, e.key) >= 0 || e.bucket != walk.top {
		return errElements
	}
	walk.lastKey = e.key
	switch {
	case !e.bucket:
	case len(e.value) < bucketHeaderSize || !bytes.Equal(e.key, logBucket) && !bytes.Equal(e.key, valueBucket):
		err = errElements
	case u64(e.value) == 0: // a small bucket has its only page inline
		_, err = c.node(e.value[bucketHeaderSize:], new(bucketWalk))
	default:
		_, err = c.tree(u64(e.value), new(bucketWalk))
	}
	return err
}

type boltElement struct {
	key, value []byte
	child      uint64 // ID of the child page; only in branch pages
	bucket     bool   // the value is a nested bucket; only in leaf pages
}

// elementsOf parses a branch or leaf page. Keys and values follow the table of elements without gaps.
func elementsOf(page []byte) (all []boltElement, ok bool) {
	if len(page) < pageHeaderSize {
		return nil, false
	}
	kind, count := u16(page[8:]), u16(page[10:])
	next := pageHeaderSize + count*elementSize
	if next > uint64(len(page)) || kind != leafPage && (kind != branchPage || count == 0) {
		return nil, false
	}
	for i := range count {
		at := pageHeaderSize + i*elementSize
		b := page[at:]
		e, offset, keySize, valueSize := boltElement{child: u64(b[8:])}, u32(b), u32(b[4:]), uint64(0)
		if kind == leafPage {
			e, offset, keySize, valueSize = boltElement{bucket: u32(b)&1 != 0}, u32(b[4:]), u32(b[8:]), u32(b[12:])
		}
		end := next + keySize + valueSize
		if at+offset != next || keySize == 0 || end > uint64(len(page)) {
			return nil, false
		}
		e.key, e.value = page[next:next+keySize], page[next+keySize:end]
		all, next = append(all, e), end
	}
	return all, true
}

// freePages verifies that the free list contains exactly the pages that no tree uses. A page that is
// neither used nor free must have been lost from a tree.
func (c *boltCheck) freePages() error {
	if c.freelist == math.MaxUint64 { // the file stores no free list
		return nil
	}
	page, err := c.page(c.freelist)
	if err != nil {
		return err
	}
	count, ids := u16(page[10:]), page[pageHeaderSize:]
	if count == math.MaxUint16 {
		count, ids = u64(ids), ids[8:]
	}
	if u16(page[8:]) != freelistPage || count > uint64(len(ids))/8 {
		return errors.New("the list of free pages is invalid")
	}
	for i := range count {
		if err := c.claim(u64(ids[8*i:])); err != nil {
			return err
		}
	}
	for id := uint64(2); id < c.pages; id++ {
		if !c.seen[id] {
			return fmt.Errorf("page %d is neither in use nor free, so part of the database file was lost", id)
		}
	}
	return nil
}
