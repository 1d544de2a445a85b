package compat

import (
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"time"
)

// textSamples are values of the structs that JSON has as one string.
var textSamples = map[reflect.Type]any{
	reflect.TypeFor[time.Time]():      time.Date(2001, 2, 3, 4, 5, 6, 0, time.UTC),
	reflect.TypeFor[netip.Addr]():     netip.MustParseAddr("192.0.2.1"),
	reflect.TypeFor[netip.AddrPort](): netip.MustParseAddrPort("192.0.2.1:1"),
	reflect.TypeFor[netip.Prefix]():   netip.MustParsePrefix("192.0.2.0/24"),
}

// ImplicitJSON returns the fields below a type whose JSON follows from the Go code alone, so that a
// refactoring would change it: fields without a name in their tag, and interfaces.
func ImplicitJSON(t reflect.Type) (fields []string) {
	seen := map[reflect.Type]bool{}
	var visit func(t reflect.Type, path string)
	visit = func(t reflect.Type, path string) {
		switch t.Kind() {
		case reflect.Interface:
			fields = append(fields, path)
		case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
			visit(t.Elem(), path)
		case reflect.Struct:
			if seen[t] {
				return
			}
			seen[t] = true
			for f := range t.Fields() {
				if !isEncoded(f) {
					continue
				}
				name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
				if name == "" && !isInlined(f) {
					fields = append(fields, t.String()+"."+f.Name)
				}
				visit(f.Type, t.String()+"."+f.Name)
			}
		}
	}
	visit(t, t.String())
	return slices.Compact(fields)
}

// isEncoded reports whether JSON has a field, or the fields of an embedded struct.
func isEncoded(f reflect.StructField) bool {
	return (f.IsExported() || isInlined(f)) && f.Tag.Get("json") != "-"
}

// isInlined reports whether a field is an embedded struct, whose fields JSON has in its place.
func isInlined(f reflect.StructField) bool {
	t := f.Type
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return f.Anonymous && t.Kind() == reflect.Struct && textSamples[t] == nil
}

// Sample returns a value of a type in which each field is set, so that its JSON has all names. Lists
// and maps have one element. The type must not contain itself.
func Sample(t reflect.Type) any {
	v := reflect.New(t).Elem()
	fill(v)
	return v.Interface()
}

func fill(v reflect.Value) {
	t := v.Type()
	switch {
	case textSamples[t] != nil:
		v.Set(reflect.ValueOf(textSamples[t]))
	case v.CanInt():
		v.SetInt(1)
	case v.CanUint():
		v.SetUint(1)
	case v.CanFloat():
		v.SetFloat(1.5)
	case t.Kind() == reflect.Bool:
		v.SetBool(true)
	case t.Kind() == reflect.String:
		v.SetString("a")
	case t.Kind() == reflect.Pointer:
		v.Set(reflect.New(t.Elem()))
		fill(v.Elem())
	case t.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(t, 1, 1))
		fill(v.Index(0))
	case t.Kind() == reflect.Map:
		v.Set(reflect.MakeMap(t))
		v.SetMapIndex(reflect.ValueOf(Sample(t.Key())), reflect.ValueOf(Sample(t.Elem())))
	case t.Kind() == reflect.Struct:
		for f, field := range v.Fields() {
			if isEncoded(f) {
				fill(field)
			}
		}
	}
}
