// Package geo implements the arithmetic of Redis's geospatial index: it converts coordinates to sorted
// set scores and back.
//
// A score is a 52-bit geohash: longitude and latitude are each scaled to 26 bits and interleaved.
// Points in the same grid cell share a prefix, so their scores form one range. A search therefore scans
// the ranges of at most nine cells around its centre (Shape.Cells) and then tests every point in them
// (Shape.Contains).
//
// Everything is computed in the same steps as in Redis (geohash.c, geohash_helper.c), so that replies
// are equal to the last digit. Two things ensure this. Conversions like float64(x*y)+z keep compilers
// from fusing operations, which would round once instead of twice. And sine, cosine and arcsine are
// rounded correctly, which Go's often are not. (glibc's nearly always are: a distance that is stored as
// a score differs from Redis's in the last bit in half a percent of cases.)
//
// # Limitations
//
// The earth is modelled as a sphere, which causes errors of up to 0.5%. The poles cannot be searched.
package geo
