package geo

import "math"

// Shape is the area of a search: a circle, or a box whose sides are parallel to the equator and the
// meridians.
type Shape struct {
	Center        Point
	Box           bool
	Radius        float64 // circle radius, in multiples of Unit
	Width, Height float64 // box size, in multiples of Unit
	Unit          float64 // length of one unit in metres
}

// Range is a range of scores, Min included and Max not.
type Range struct{ Min, Max float64 }

// Contains reports whether a point lies in the shape, and how many metres it is away from the centre.
func (s *Shape) Contains(p Point) (metres float64, ok bool) {
	if !s.Box {
		radius := float64(s.Radius * s.Unit)
		if surelyFarther(s.Center, p, radius) {
			return 0, false
		}
		metres = Distance(s.Center, p)
		return metres, !(metres > radius)
	}
	if latDistance(p.Lat, s.Center.Lat) > s.Height*s.Unit/2 {
		return 0, false
	}
	beside := Point{s.Center.Lon, p.Lat}
	if width := float64(s.Width * s.Unit); surelyFarther(p, beside, width/2) || Distance(p, beside) > width/2 {
		return 0, false
	}
	return Distance(s.Center, p), true
}

// Cells returns the sorted set score ranges of the geohash grid cells that may contain points of the
// shape. The cell of the shape's centre comes first, then its neighbours in Redis's order, because
// that is the order of unsorted replies.
func (s *Shape) Cells() []Range {
	bounds := s.bounds()
	step := s.step()
	c := cellOf(s.Center, step)
	if step > 1 && !covers(c, bounds) {
		step--
		c = cellOf(s.Center, step)
	}
	own := c.area()
	ranges := make([]Range, 0, 9)
	for _, d := range [9][2]int{{0, 0}, {0, 1}, {0, -1}, {1, 0}, {-1, 0}, {1, 1}, {-1, 1}, {1, -1}, {-1, -1}} {
		if step >= 2 && needless(own, bounds, d[0], d[1]) {
			continue
		}
		r := c.moved(d[0], d[1]).scores()
		if n := len(ranges); n == 0 || ranges[n-1] != r { // in a coarse grid several neighbours may be the same cell
			ranges = append(ranges, r)
		}
	}
	return ranges
}

// bounds returns the rectangle of longitudes and latitudes that encloses the shape. Its width in
// degrees is computed at the edge nearer to the pole, where a given distance spans the most longitude.
func (s *Shape) bounds() area {
	height, width := float64(s.Unit*s.Radius), float64(s.Unit*s.Radius)
	if s.Box {
		height, width = float64(s.Unit*(s.Height/2)), float64(s.Unit*(s.Width/2))
	}
	lat := degrees(height / earthRadius)
	pole := s.Center.Lat + lat
	if s.Center.Lat < 0 {
		pole = s.Center.Lat - lat
	}
	lon := degrees(width / earthRadius / math.Cos(radians(pole)))
	return area{Point{s.Center.Lon - lon, s.Center.Lat - lat}, Point{s.Center.Lon + lon, s.Center.Lat + lat}}
}

// step returns the finest grid precision at which nine cells will probably cover the shape.
func (s *Shape) step() uint {
	const half = 20037726.37 // half of the equator in metres, in the Mercator projection
	reach := s.Radius
	if s.Box {
		w, h := s.Width/2, s.Height/2
		reach = math.Sqrt(float64(w*w) + float64(h*h))
	}
	reach = float64(reach * s.Unit)
	if reach == 0 {
		return steps
	}
	step := 1
	for ; reach < half; reach += reach {
		step++
	}
	step -= 2
	if lat := math.Abs(s.Center.Lat); lat > 66 {
		step-- // cells are narrow near the poles
		if lat > 80 {
			step--
		}
	}
	return uint(min(max(step, 1), steps))
}

// covers reports whether the cell and its neighbours reach the bounds on all sides.
func covers(c cell, bounds area) bool {
	short := c.moved(0, 1).area().max.Lat < bounds.max.Lat || // an infinite shape has NaN bounds; comparisons with NaN are false, so those bounds count as covered
		c.moved(0, -1).area().min.Lat > bounds.min.Lat ||
		c.moved(1, 0).area().max.Lon < bounds.max.Lon ||
		c.moved(-1, 0).area().min.Lon > bounds.min.Lon
	return !short
}

// needless reports whether the search can skip the neighbouring cell in the direction (lon, lat),
// because the central cell, own, already extends past the search bounds on that side.
func needless(own, bounds area, lon, lat int) bool {
	return lat < 0 && own.min.Lat < bounds.min.Lat || lat > 0 && own.max.Lat > bounds.max.Lat ||
		lon < 0 && own.min.Lon < bounds.min.Lon || lon > 0 && own.max.Lon > bounds.max.Lon
}
