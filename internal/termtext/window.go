package termtext

// The window consists of the lines that the cursor can still reach. Only a newline on the last line
// adds a line, and nothing removes one, so a line keeps its number. The cursor's position never
// depends on the text of a line, which lets a [Tracker] follow it without storing any text.
const (
	// Height is the number of lines above the last line that the cursor can reach.
	Height = 200

	// narrow is the length beyond which a line puts the lines above it out of reach. Only the first
	// line of the window can therefore be longer, which bounds the window's memory.
	narrow = 512
)

// A Position is the vertical state of a [Renderer]. Its distances count from the last line.
type Position struct {
	Top   int // distance of the first line of the window
	Up    int // distance of the cursor
	Saved int // 1 + the distance of the saved cursor, or 0 if there is none in the window
}

// Position returns the vertical state.
func (r *Renderer) Position() Position { return r.at }

// Resume prepares a new or flushed Renderer for output whose start is missing. The window then has
// p.Top empty lines above the last line, which are emitted like any others.
func (r *Renderer) Resume(p Position) {
	r.at.Top = p.Top
	if r.emit != nil {
		r.window = make([]Line, p.Top+1)
	}
	r.MoveTo(p)
}

// MoveTo corrects the position after a part of the output was skipped. It never extends the window.
func (r *Renderer) MoveTo(p Position) {
	r.enter(min(p.Up, p.Top, r.at.Top))
	r.at.Saved = p.Saved
	r.release(p.Top)
}

// Window returns the lines that have not been emitted, including the last line even if it is empty.
// They are valid until the next call that changes r.
func (r *Renderer) Window() []Line {
	r.window[r.at.Top-r.at.Up] = r.row
	return r.window
}

// TakeReach returns the cursor's greatest distance from the last line since the previous call.
func (r *Renderer) TakeReach() int {
	reach := r.reach
	r.reach = r.at.Up
	return reach
}

// enter moves the cursor to the line at the given distance from the last line.
func (r *Renderer) enter(up int) {
	if up == r.at.Up {
		return
	}
	if r.emit != nil {
		r.row = r.Window()[r.at.Top-up]
	}
	r.at.Up = up
	r.reach = max(r.reach, up)
	r.highest = min(r.highest, r.added-int64(up))
	r.column = min(r.column, maxJump)
	r.blank = 0
	r.rewritten = true
}

func (r *Renderer) newline() {
	r.column = 0
	r.savedColumn = 0 // a Position then describes the whole state of the cursor
	if r.at.Up > 0 {
		r.enter(r.at.Up - 1)
		return
	}
	if r.emit != nil {
		r.window = append(r.Window(), nil)
	}
	r.added++
	r.at.Top++
	if r.at.Saved > 0 {
		r.at.Saved++
	}
	r.row = r.release(r.height)
	if r.height > 0 && cap(r.row) > 2*narrow {
		r.row = nil // the window must not fill up with large buffers
	}
	r.open = false
	r.clear()
}

// release emits the lines that are further than top from the last line. It returns the largest of
// their buffers for reuse.
func (r *Renderer) release(top int) (buffer Line) {
	for ; r.at.Top > top; r.at.Top-- {
		if r.emit == nil {
			continue
		}
		line := r.window[0]
		r.emit(line, false)
		if cap(line) > cap(buffer) {
			buffer = line[:0]
		}
		r.dropFirst()
	}
	if r.at.Saved > r.at.Top+1 {
		r.at.Saved = 0
	}
	return buffer
}

func (r *Renderer) dropFirst() {
	if len(r.window) == 2 { // avoids an allocation for each line while the window stays empty
		r.window[0], r.window[1] = r.window[1], nil
		r.window = r.window[:1]
		return
	}
	r.window[0] = nil
	r.window = r.window[1:]
}

// widen makes room for a character beyond the narrow columns.
func (r *Renderer) widen() {
	if buffer := r.release(r.at.Up); cap(buffer) > cap(r.row) {
		r.row = append(buffer, r.row...)
	}
	if r.column < Width {
		return
	}
	if r.emit != nil {
		r.emit(r.row, true)
	}
	r.clear()
}
