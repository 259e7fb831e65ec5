package rpc

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
)

// The API's own JSON omits fields, repairs invalid UTF-8 and rejects invalid jobs. The encoding in this
// file loses nothing. It also keeps the difference between a nil and an empty list.

// encode returns a value that encoding/json can marshal. It omits the zero fields of a struct.
func encode(v reflect.Value) any {
	if text, ok := encodeOpaque(v); ok {
		return text
	}
	switch v.Kind() { //nolint:exhaustive // the remaining kinds in use are numbers
	case reflect.Pointer:
		if v.IsNil() {
			return nil
		}
		return encode(v.Elem())
	case reflect.Interface:
		err, _ := reflect.TypeAssert[error](v)
		return encode(reflect.ValueOf(describe(err)))
	case reflect.Struct:
		fields := map[string]any{}
		for f, value := range v.Fields() {
			if f.IsExported() && !value.IsZero() {
				fields[f.Name] = encode(value)
			}
		}
		return fields
	case reflect.Slice, reflect.Map:
		return encodeList(v)
	case reflect.String:
		if !utf8.ValidString(v.String()) {
			return []any{[]byte(v.String())}
		}
		return v.String()
	case reflect.Bool:
		return v.Bool()
	}
	switch {
	case v.CanInt():
		return v.Int()
	case v.CanUint():
		return v.Uint()
	}
	return json.Number(strconv.FormatFloat(v.Float(), 'g', -1, 64))
}

// encodeList encodes a slice as a list, and a map as a list of alternating keys and values.
func encodeList(v reflect.Value) any {
	if v.IsNil() {
		return nil
	}
	if data, ok := reflect.TypeAssert[[]byte](v); ok {
		return data
	}
	list := make([]any, 0, v.Len())
	for key, value := range v.Seq2() {
		if v.Kind() == reflect.Map {
			list = append(list, encode(key))
		}
		list = append(list, encode(value))
	}
	return list
}

// encodeOpaque encodes the structs that have only unexported fields.
func encodeOpaque(v reflect.Value) (any, bool) {
	switch v.Type() {
	case reflect.TypeFor[time.Time]():
		t, _ := reflect.TypeAssert[time.Time](v)
		_, offset := t.Zone()
		return fmt.Sprint(t.Unix(), t.Nanosecond(), offset, " ", t.Location()), true
	case reflect.TypeFor[core.Payload]():
		p, _ := reflect.TypeAssert[core.Payload](v)
		return encodePayload(p), true
	case reflect.TypeFor[core.Schedule]():
		s, _ := reflect.TypeAssert[core.Schedule](v)
		data, _ := s.MarshalBinary() // strings always encode
		return string(data), true
	case reflect.TypeFor[jobtype.Attempts](), reflect.TypeFor[core.ParamValues]():
		m, _ := reflect.TypeAssert[json.Marshaler](v)
		data, _ := m.MarshalJSON() // returns stored JSON
		return string(data), true
	}
	return nil, false
}

// A decoder is the inverse of encode. Its input is the result of a json.Decoder with UseNumber.
type decoder struct {
	strict bool // reject unknown fields, so that a server never stores a job without one of its settings
	room   *int // bytes that slices may still use; nil means no limit
}

func mismatch(v reflect.Value) error { return fmt.Errorf("the value is not a valid %v", v.Type()) }

// decode stores in into v, which must be addressable and zero.
func (d decoder) decode(in any, v reflect.Value) error {
	switch {
	case in == nil:
		return nil
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		return d.decode(in, v.Elem())
	case v.Kind() == reflect.Interface:
		var e errorTree
		err := d.decode(in, reflect.ValueOf(&e).Elem())
		v.Set(reflect.ValueOf(e.build()))
		return err
	}
	switch in := in.(type) {
	case map[string]any:
		return d.decodeStruct(in, v)
	case []any:
		return d.decodeList(in, v)
	case string:
		return decodeText(in, v)
	case json.Number:
		return decodeNumber(in.String(), v)
	case bool:
		if v.Kind() == reflect.Bool {
			v.SetBool(in)
			return nil
		}
	}
	return mismatch(v)
}

func (d decoder) decodeStruct(in map[string]any, v reflect.Value) error {
	if v.Kind() != reflect.Struct {
		return mismatch(v)
	}
	for name, value := range in {
		f, known := v.Type().FieldByName(name)
		if known && f.IsExported() && len(f.Index) == 1 {
			if err := d.decode(value, v.Field(f.Index[0])); err != nil {
				return err
			}
		} else if d.strict {
			return fmt.Errorf("the server does not know the field %s of %v", name, v.Type())
		}
	}
	return nil
}

func (d decoder) decodeList(in []any, v reflect.Value) (err error) {
	switch {
	case v.Kind() == reflect.String && len(in) == 1:
		var data []byte
		err = d.decode(in[0], reflect.ValueOf(&data).Elem())
		v.SetString(string(data))
	case v.Kind() == reflect.Slice:
		if d.room != nil {
			*d.room -= len(in) * int(v.Type().Elem().Size())
			if *d.room < 0 {
				return errTooManyValues()
			}
		}
		v.Set(reflect.MakeSlice(v.Type(), len(in), len(in)))
		for i := 0; i < len(in) && err == nil; i++ {
			err = d.decode(in[i], v.Index(i))
		}
	case v.Kind() == reflect.Map && len(in)%2 == 0:
		v.Set(reflect.MakeMap(v.Type()))
		for i := 0; i < len(in) && err == nil; i += 2 {
			key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
			if err = d.decode(in[i], key); err == nil {
				err = d.decode(in[i+1], value)
			}
			v.SetMapIndex(key, value)
		}
	default:
		return mismatch(v)
	}
	return err
}

func decodeText(in string, v reflect.Value) (err error) {
	switch to := v.Addr().Interface().(type) {
	case *time.Time:
		*to, err = decodeTime(in)
	case *[]byte:
		*to, err = base64.StdEncoding.DecodeString(in)
	case *core.Payload:
		*to, err = decodePayload(in)
	case *core.Schedule:
		err = to.UnmarshalBinary([]byte(in))
	case *core.ParamValues:
		err = to.UnmarshalJSON([]byte(in))
	case *jobtype.Attempts:
		err = to.UnmarshalJSON([]byte(in))
	default:
		if v.Kind() != reflect.String {
			return mismatch(v)
		}
		v.SetString(in)
	}
	return err
}

// decodeTime parses "SECONDS NANOSECONDS OFFSET ZONE".
func decodeTime(text string) (time.Time, error) {
	var numbers [3]int64
	for i := range numbers {
		word, rest, _ := strings.Cut(text, " ")
		n, err := strconv.ParseInt(word, 10, 64)
		if err != nil {
			return time.Time{}, fmt.Errorf("decode a time: %w", err)
		}
		numbers[i], text = n, rest
	}
	t := time.Unix(numbers[0], numbers[1])
	if text == "UTC" {
		return t.UTC(), nil
	}
	if zone, err := time.LoadLocation(text); err == nil && text != "" {
		return t.In(zone), nil
	}
	return t.In(time.FixedZone(text, int(numbers[2]))), nil
}

func decodeNumber(in string, v reflect.Value) error {
	switch {
	case v.CanInt():
		if n, err := strconv.ParseInt(in, 10, v.Type().Bits()); err == nil {
			v.SetInt(n)
			return nil
		}
	case v.CanUint():
		if n, err := strconv.ParseUint(in, 10, v.Type().Bits()); err == nil {
			v.SetUint(n)
			return nil
		}
	case v.CanFloat():
		if n, err := strconv.ParseFloat(in, 64); err == nil {
			v.SetFloat(n)
			return nil
		}
	}
	return mismatch(v)
}
