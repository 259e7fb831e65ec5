package fastjson

import (
	"math"
	"strconv"
)

// digits reads an unsigned decimal integer.
func (d *Decoder) digits() uint64 {
	b, i, v := d.b, d.i, uint64(0)
	for ; i < len(b); i++ {
		c := b[i] - '0'
		if c > 9 {
			break
		}
		v = v*10 + uint64(c)
	}
	text := b[d.i:i]
	switch {
	case len(text) == 0:
		d.Fail("the value must be a number")
		return 0
	case len(text) > 1 && text[0] == '0':
		d.Fail("the value must not begin with 0")
		return 0
	case len(text) >= 20: // 19 digits always fit
		var err error
		if v, err = strconv.ParseUint(string(text), 10, 64); err != nil {
			d.Fail("the value is too large")
			return 0
		}
	}
	d.i = i
	return v
}

// Uint reads an integer between 0 and limit.
func (d *Decoder) Uint(limit uint64) uint64 {
	if d.err != nil {
		return 0
	}
	d.peek()
	v := d.digits()
	d.checkWhole()
	if v > limit {
		d.Fail("the value is too large")
		return 0
	}
	return v
}

// Int reads an integer between 0 and limit.
func (d *Decoder) Int(limit int) int { return int(d.natural(int64(limit))) }

// natural reads an integer between 0 and limit.
func (d *Decoder) natural(limit int64) int64 {
	return int64(d.Uint(uint64(max(limit, 0))))
}

// checkWhole records an error if a fraction or an exponent follows.
func (d *Decoder) checkWhole() {
	if d.i >= len(d.b) {
		return
	}
	c := d.b[d.i]
	d.Check(c != '.' && c != 'e' && c != 'E', "the value must be a whole number")
}

// Signed reads an integer between -limit and limit.
func (d *Decoder) Signed(limit int64) int64 {
	if d.err != nil {
		return 0
	}
	if d.peek() != '-' {
		return d.natural(limit)
	}
	d.i++
	v := d.digits()
	d.checkWhole()
	if d.err != nil || v > math.MaxInt64 || int64(v) > limit {
		d.Fail("the value is too small")
		return 0
	}
	return -int64(v)
}

// Thousandths reads a number with up to three decimal places and returns it multiplied by 1000. The
// limit on its magnitude is also in thousandths.
func (d *Decoder) Thousandths(limit int64) int64 {
	if d.err != nil {
		return 0
	}
	negative := d.peek() == '-'
	if negative {
		d.i++
	}
	whole := d.digits()
	if whole > math.MaxInt64 || int64(whole) > limit/1000 {
		d.Fail("the value is too large")
		return 0
	}
	v := int64(whole) * 1000
	if d.i < len(d.b) && d.b[d.i] == '.' {
		d.i++
		v += d.decimals()
	}
	d.checkWhole()
	if negative {
		return -v
	}
	return v
}

// decimals reads one to three fractional digits and returns them as thousandths.
func (d *Decoder) decimals() int64 {
	v, unit, start := int64(0), int64(1000), d.i
	for ; d.i < len(d.b) && d.b[d.i] >= '0' && d.b[d.i] <= '9'; d.i++ {
		unit /= 10
		v += unit * int64(d.b[d.i]-'0')
	}
	if n := d.i - start; n < 1 || n > 3 {
		d.Fail("the value must have one to three decimals")
		return 0
	}
	return v
}

// Null reports whether the next value is null, and consumes the value if so.
func (d *Decoder) Null() bool {
	if d.err != nil || d.peek() != 'n' || len(d.b)-d.i < 4 || string(d.b[d.i:d.i+4]) != "null" {
		return false
	}
	d.i += 4
	return true
}
