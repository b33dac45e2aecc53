package geo

import (
	"math"

	"holdfast/backend/internal/doubledouble"
)

// earthRadius is the quadratic mean radius of WGS-84 in metres.
const earthRadius = 6372797.560856

const degree = math.Pi / 180

func radians(degrees float64) float64 { return float64(degrees * degree) }
func degrees(radians float64) float64 { return radians / degree }

// Distance returns the length of the great circle between two points in metres, by the haversine
// formula.
func Distance(a, b Point) float64 {
	return haversine(a, b, doubledouble.Sin, doubledouble.Cos, doubledouble.Asin)
}

// surelyFarther reports whether two points are certainly farther apart than the given distance. It uses
// an estimate, and returns false in doubt. This rules out most candidates of a search.
func surelyFarther(a, b Point, metres float64) bool {
	return haversine(a, b, math.Sin, math.Cos, math.Asin) > float64(metres*(1+1e-6))+1
}

func haversine(a, b Point, sin, cos, asin func(float64) float64) float64 {
	v := sin((radians(b.Lon) - radians(a.Lon)) / 2)
	if v == 0 {
		return latDistance(a.Lat, b.Lat)
	}
	lat1, lat2 := radians(a.Lat), radians(b.Lat)
	u := sin((lat2 - lat1) / 2)
	h := float64(u*u) + float64(cos(lat1)*cos(lat2)*v*v)
	return float64(2 * earthRadius * asin(min(math.Sqrt(h), 1)))
}

// latDistance returns the north-south distance in metres between two latitudes.
func latDistance(lat1, lat2 float64) float64 {
	return float64(earthRadius * math.Abs(radians(lat2)-radians(lat1)))
}
