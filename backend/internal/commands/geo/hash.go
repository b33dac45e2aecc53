package geo

// The range of coordinates that can be encoded, in degrees (EPSG:900913).
const (
	MinLon, MaxLon = -180.0, 180.0
	MinLat, MaxLat = -85.05112878, 85.05112878
)

// steps is the number of bits that a score has for each coordinate.
const steps = 26

// Point is a geographic position in degrees.
type Point struct{ Lon, Lat float64 }

// Valid reports whether the point can be hashed.
func (p Point) Valid() bool {
	return p.Lon >= MinLon && p.Lon <= MaxLon && p.Lat >= MinLat && p.Lat <= MaxLat
}

// Encode returns the 52-bit geohash of a valid point, which serves as its sorted set score.
func Encode(p Point) uint64 { return cellOf(p, steps).bits() }

// Decode returns the middle of the cell that a score stands for. As in Redis, scores that are not
// hashes decode to some valid point.
func Decode(score float64) Point {
	lat, lon := deinterleave(toUint64(score))
	a := cell{lat, lon, steps}.area()
	return Point{
		Lon: min(max((a.min.Lon+a.max.Lon)/2, MinLon), MaxLon),
		Lat: min(max((a.min.Lat+a.max.Lat)/2, MinLat), MaxLat),
	}
}

// toUint64 converts v like a C cast to uint64_t. For out-of-range values, where C leaves the result
// undefined, it returns what compilers for 64-bit machines produce.
func toUint64(v float64) uint64 {
	const two63 = 1 << 63
	switch {
	case v >= two63 && v < 2*two63:
		return uint64(v-two63) | two63
	case v >= 2*two63:
		return 0
	case v <= -two63:
		return two63
	}
	return uint64(int64(v))
}

// cell is a cell of a grid with 2^step columns and 2^step rows.
type cell struct {
	lat, lon uint32
	step     uint
}

func cellOf(p Point, step uint) cell {
	return cellIn(p, step, MinLat, MaxLat)
}

func cellIn(p Point, step uint, minLat, maxLat float64) cell {
	n := float64(uint64(1) << step)
	lat := float64((p.Lat - minLat) / (maxLat - minLat) * n)
	lon := float64((p.Lon - MinLon) / (MaxLon - MinLon) * n)
	return cell{uint32(lat), uint32(lon), step}
}

func (c cell) bits() uint64 { return interleave(c.lat, c.lon) }

// scores returns the range of the scores of all points in the cell. The end is excluded.
func (c cell) scores() Range {
	shift := 2 * (steps - c.step)
	return Range{float64(c.bits() << shift), float64((c.bits() + 1) << shift)}
}

// area is a rectangle on the map.
type area struct{ min, max Point }

func (c cell) area() area {
	n := float64(uint64(1) << c.step)
	lat := func(i uint32) float64 { return MinLat + float64(float64(i)/n*(MaxLat-MinLat)) }
	lon := func(i uint32) float64 { return MinLon + float64(float64(i)/n*(MaxLon-MinLon)) }
	return area{Point{lon(c.lon), lat(c.lat)}, Point{lon(c.lon + 1), lat(c.lat + 1)}}
}

// moved returns the cell that is lon columns and lat rows away from c, wrapping around the globe. A
// point at the maximum longitude or latitude has an index one past the end of the grid; that index
// wraps only if the cell moves along its axis.
func (c cell) moved(lon, lat int) cell {
	mask := uint32(1)<<c.step - 1
	if lon != 0 {
		c.lon = (c.lon + uint32(lon)) & mask
	}
	if lat != 0 {
		c.lat = (c.lat + uint32(lat)) & mask
	}
	return c
}

// interleave puts the bits of lat into the even positions and those of lon into the odd ones.
func interleave(lat, lon uint32) uint64 { return spread(lat) | spread(lon)<<1 }

func deinterleave(bits uint64) (lat, lon uint32) { return gather(bits), gather(bits >> 1) }

// spread moves bit i of v to bit 2i of the result. The odd bits of the result are zero.
func spread(v uint32) uint64 {
	x := uint64(v)
	x = (x | x<<16) & 0x0000ffff0000ffff
	x = (x | x<<8) & 0x00ff00ff00ff00ff
	x = (x | x<<4) & 0x0f0f0f0f0f0f0f0f
	x = (x | x<<2) & 0x3333333333333333
	return (x | x<<1) & 0x5555555555555555
}

// gather is the inverse of spread: it packs the even-numbered bits of x into 32 bits.
func gather(x uint64) uint32 {
	x &= 0x5555555555555555
	x = (x | x>>1) & 0x3333333333333333
	x = (x | x>>2) & 0x0f0f0f0f0f0f0f0f
	x = (x | x>>4) & 0x00ff00ff00ff00ff
	x = (x | x>>8) & 0x0000ffff0000ffff
	return uint32(x | x>>16)
}

// Text returns the standard geohash of a point in 11 characters. It hashes the latitudes from -90 to
// 90, so its bits differ from those of a score. The last character would need more than 52 bits and is
// always 0.
func Text(p Point) string {
	const alphabet = "0123456789bcdefghjkmnpqrstuvwxyz"
	bits := cellIn(p, steps, -90, 90).bits()
	text := []byte("00000000000")
	for i := range 10 {
		text[i] = alphabet[bits>>(52-5*(i+1))&31]
	}
	return string(text)
}
