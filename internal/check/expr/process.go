package expr

import "slices"

// ProcessCheck returns a script that counts processes: those with a name if match is "", and
// otherwise those with a command line. A negative most means no limit.
func ProcessCheck(words []string, match string, least, most int) *Script {
	sig := lookup("process_check")
	args := []any{words[0], sig.Params[1].Default, least, nil}
	if match != "" {
		var list []any
		for _, word := range words {
			list = append(list, word)
		}
		args[0], args[1] = list, match
	}
	if most >= 0 {
		args[3] = most
	}
	return &Script{lines: []node{Call{Name: sig.Name, sig: *sig, args: args}}}
}

// Words returns an argument that is an array of strings.
func (c Call) Words(param string) (all []string) {
	for _, word := range c.Value(param).([]any) {
		all = append(all, word.(string))
	}
	return all
}

func processProblem(name string) string {
	if name == "" {
		return "this string is empty"
	}
	return ""
}

func wordsProblem(list []any) string {
	if slices.ContainsFunc(list, func(v any) bool { _, isText := v.(string); return !isText }) {
		return "each word needs quotes"
	}
	if len(list) == 0 || list[0] == "" {
		return "the program is missing"
	}
	return ""
}

func matchProblem(v string) string {
	if !slices.Contains([]string{"exact", "partial", "initial"}, v) {
		return "this string is another one"
	}
	return ""
}

// countsMistake returns why the bounds of a process_check could never hold, "" if they can.
func (c Call) countsMistake() string {
	least, _ := c.Value("min").(int)
	if most, ok := c.Value("max").(int); ok && most < least {
		return "max is less than min, which is 1 by default"
	}
	return ""
}
