// Package dense has the tables that nodes and proxies keep about their clients. Their size and speed depend only on
// what they hold now. A Go map keeps the memory of its largest size, and iterating over it or clearing it costs as much
// as if it were still that large.
//
// A Map stores its entries without gaps in an array, and finds them by linear hashing: there are as many buckets as
// entries, so each insertion splits one bucket and each deletion merges two. The array consists of pages, so no
// operation copies more than one page of entries.
//
// Nothing here is safe for concurrent use, not even two iterations.
package dense
