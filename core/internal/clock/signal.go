package clock

// Signal wakes the goroutine that waits on c, unless a signal is already pending. It never blocks.
func Signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
