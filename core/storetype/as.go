package storetype

import "reflect"

// As implements core.As.
func As[T any](store any) (T, bool) {
	for store != nil {
		if found, ok := store.(T); ok {
			return found, true
		}
		store = embeddedStore(store)
	}
	var none T
	return none, false
}

// embeddedStore returns the embedded field Store of a struct, or nil.
func embeddedStore(wrapper any) any {
	v := reflect.Indirect(reflect.ValueOf(wrapper))
	if v.Kind() != reflect.Struct {
		return nil
	}
	field, ok := v.Type().FieldByName("Store")
	if !ok || !field.Anonymous {
		return nil
	}
	inner, err := v.FieldByIndexErr(field.Index)
	if err != nil {
		return nil
	}
	return inner.Interface()
}
