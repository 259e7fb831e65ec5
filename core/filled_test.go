package core

import (
	"reflect"
	"strconv"
	"time"
)

// fill gives every field of v a value that no other field has. next counts the values.
func fill(v reflect.Value, next *int) {
	*next++
	text := strconv.Itoa(*next)
	switch target := v.Addr().Interface().(type) {
	case *time.Time:
		*target = time.Unix(int64(*next), 0).UTC()
	case *Schedule:
		*target = Every(time.Hour)
	case *Payload:
		*target = JSON(text)
	case *map[string]string:
		*target = map[string]string{text: text}
	case *string:
		*target = text
	case *bool:
		*target = true
	default:
		switch v.Kind() {
		case reflect.Struct:
			for _, field := range v.Fields() {
				fill(field, next)
			}
		case reflect.Slice:
			v.Set(reflect.MakeSlice(v.Type(), 1, 1))
			fill(v.Index(0), next)
		default:
			v.Set(reflect.ValueOf(*next).Convert(v.Type()))
		}
	}
}

func filled[T any]() *T {
	value := new(T)
	fill(reflect.ValueOf(value).Elem(), new(int))
	return value
}
