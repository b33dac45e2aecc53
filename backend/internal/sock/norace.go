//go:build !race

package sock

func raceSend(...[]byte) {}

func raceReceived(int, []byte) {}
