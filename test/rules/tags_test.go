package rules

import (
	"fmt"
	"go/ast"
	"go/build"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// TestEncodedFieldsHaveTags keeps Go's names out of stored and sent JSON. Without a tag, renaming a
// field would silently change the format.
func TestEncodedFieldsHaveTags(t *testing.T) {
	for _, line := range findUntaggedFields(t, "../..", "github.com/solevip/solevip") {
		t.Error(line)
	}
}

func TestUntaggedFieldsAreFoundBehindWrappers(t *testing.T) {
	var got []string
	for _, line := range findUntaggedFields(t, "testdata/tags", "example.com/tags") {
		got = append(got, strings.Fields(line)[1])
	}
	slices.Sort(got)
	want := strings.Fields("Anonymous Callback Direct Embedded Field Generic Implementer InMap Method Nested " +
		"OnlyOptions Returned Wrapped")
	if !slices.Equal(got, want) {
		t.Errorf("found %q, want %q", got, want)
	}
}

// findUntaggedFields reports the exported fields that reach package json and have no name in a tag.
func findUntaggedFields(t *testing.T, root, module string) []string {
	code := loadTypedCode(t, root, module)
	flow := &jsonFlow{typedCode: code, sources: map[any][]any{}, reached: map[any]bool{}}
	for _, file := range code.files {
		ast.PreorderStack(file, nil, flow.recordNode)
	}
	flow.reach(jsonPackage{})
	slices.Sort(flow.untagged)
	return slices.Compact(flow.untagged)
}

// typedCode is a module without its tests. The types of other modules are unknown in it.
type typedCode struct {
	t            *testing.T
	root, module string
	fset         *token.FileSet
	standard     types.Importer
	packages     map[string]*types.Package
	files        []*ast.File
	info         *types.Info
}

func loadTypedCode(t *testing.T, root, module string) *typedCode {
	c := &typedCode{
		t: t, root: root, module: module, fset: token.NewFileSet(), packages: map[string]*types.Package{},
		info: &types.Info{
			Types: map[ast.Expr]types.TypeAndValue{}, Instances: map[*ast.Ident]types.Instance{},
			Defs: map[*ast.Ident]types.Object{}, Uses: map[*ast.Ident]types.Object{},
		},
	}
	c.standard = importer.ForCompiler(c.fset, "gc", func(path string) (io.ReadCloser, error) {
		file, err := exec.Command("go", "list", "-export", "-f", "{{.Export}}", path).Output()
		if err != nil {
			return nil, err
		}
		return os.Open(strings.TrimSpace(string(file)))
	})
	err := fs.WalkDir(os.DirFS(root), ".", func(dir string, d fs.DirEntry, err error) error {
		switch {
		case err != nil || !d.IsDir() || dir == ".":
			return err
		case dir == "test" || dir == "bin" || dir[0] == '.' || d.Name() == "testdata":
			return fs.SkipDir
		}
		_, err = c.Import(module + "/" + dir)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// Import implements [types.Importer].
func (c *typedCode) Import(path string) (*types.Package, error) {
	dir, ours := strings.CutPrefix(path, c.module+"/")
	switch first, _, _ := strings.Cut(path, "/"); {
	case c.packages[path] != nil:
		return c.packages[path], nil
	case !ours && strings.Contains(first, "."):
		return nil, fmt.Errorf("%s is in another module", path)
	case !ours:
		p, err := c.standard.Import(path)
		if err != nil {
			c.t.Fatal(err)
		}
		return p, nil
	}
	folder, _ := build.ImportDir(filepath.Join(c.root, dir), 0) // it may have no Go files
	var files []*ast.File
	for _, name := range folder.GoFiles {
		file, err := parser.ParseFile(c.fset, filepath.Join(folder.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	c.files = append(c.files, files...)
	checker := types.Config{Importer: c, Error: func(error) {}} // names from other modules are errors
	c.packages[path], _ = checker.Check(path, c.fset, files, c.info)
	return c.packages[path], nil
}

// jsonFlow follows values backwards from package json, through variables, fields, parameters and
// results of interface type, and through type parameters. Each of those is a place.
type jsonFlow struct {
	*typedCode
	sources  map[any][]any // the expressions, types and places that flow into each place
	reached  map[any]bool
	untagged []string
}

// encoders are the packages that turn values into JSON, or back. The log can be JSON, too.
var encoders = []string{"encoding/json", "encoding/json/v2", "log/slog"}

// jsonPackage is the place for the arguments of the encoders.
type jsonPackage struct{}

// dynamicSlot is a parameter or result of all functions with one signature. It is the place for calls
// through an interface or a function value.
type dynamicSlot struct {
	signature string
	result    bool
	index     int
}

func slotOf(s *types.Signature, result bool, index int) dynamicSlot {
	var text strings.Builder
	for _, list := range []*types.Tuple{s.Params(), s.Results()} {
		for v := range list.Variables() {
			fmt.Fprint(&text, v.Type(), ",")
		}
		text.WriteString(";")
	}
	return dynamicSlot{text.String(), result, index}
}

func (f *jsonFlow) addSource(place, source any) { f.sources[place] = append(f.sources[place], source) }

// recordNode notes what flows where in one node of the syntax tree.
func (f *jsonFlow) recordNode(n ast.Node, parents []ast.Node) bool {
	if s := f.signatureOf(n); s != nil {
		for i := range s.Params().Len() {
			f.addSource(s.Params().At(i), slotOf(s, false, i))
		}
		for i := range s.Results().Len() {
			f.addSource(slotOf(s, true, i), s.Results().At(i))
		}
	}
	switch n := n.(type) {
	case *ast.Ident:
		f.recordInstance(n)
	case *ast.CallExpr:
		f.recordCall(n)
	case *ast.AssignStmt:
		for i, left := range n.Lhs {
			f.addSource(f.variableOf(left), n.Rhs[min(i, len(n.Rhs)-1)])
		}
	case *ast.ValueSpec:
		for i, value := range n.Values {
			f.addSource(f.variableOf(n.Names[i]), value)
		}
	case *ast.RangeStmt:
		f.addSource(f.variableOf(n.Value), n.X)
	case *ast.SendStmt:
		f.addSource(f.variableOf(n.Chan), n.Value)
	case *ast.CompositeLit:
		f.recordFields(n)
	case *ast.ReturnStmt:
		for _, parent := range slices.Backward(parents) {
			if s := f.signatureOf(parent); s != nil {
				for i, result := range n.Results {
					f.addSource(s.Results().At(i), result)
				}
				break
			}
		}
	}
	return true
}

// signatureOf is nil unless a node declares a function.
func (f *jsonFlow) signatureOf(n ast.Node) (s *types.Signature) {
	switch n := n.(type) {
	case *ast.FuncDecl:
		s, _ = f.info.TypeOf(n.Name).(*types.Signature)
	case *ast.FuncLit:
		s, _ = f.info.TypeOf(n).(*types.Signature)
	}
	return s
}

// recordInstance lets type arguments flow into their parameters. Each method of a generic type
// declares parameters of its own.
func (f *jsonFlow) recordInstance(name *ast.Ident) {
	instance, is := f.info.Instances[name]
	if !is {
		return
	}
	generic := f.info.TypeOf(name)
	if o := f.info.Uses[name]; o != nil {
		generic = o.Type()
	}
	lists := []*types.TypeParamList{generic.(interface{ TypeParams() *types.TypeParamList }).TypeParams()}
	if named, is := generic.(*types.Named); is {
		for method := range named.Methods() {
			lists = append(lists, method.Signature().RecvTypeParams())
		}
	}
	for _, list := range lists {
		for i := range list.Len() {
			f.addSource(list.At(i), instance.TypeArgs.At(i))
		}
	}
}

func (f *jsonFlow) recordFields(literal *ast.CompositeLit) {
	for i, element := range literal.Elts {
		if pair, is := element.(*ast.KeyValueExpr); is {
			f.addSource(f.variableOf(pair.Key), pair.Value)
		} else if t := f.info.TypeOf(literal); t != nil {
			if s, is := t.Underlying().(*types.Struct); is {
				f.addSource(s.Field(i).Origin(), element)
			}
		}
	}
}

func (f *jsonFlow) recordCall(call *ast.CallExpr) {
	function, s := f.calleeOf(call)
	if s == nil || s.Params().Len() == 0 {
		return
	}
	for i, argument := range call.Args {
		i = min(i, s.Params().Len()-1)
		switch {
		case function == nil:
			f.addSource(slotOf(s, false, i), argument)
		case slices.Contains(encoders, function.Pkg().Path()) && holdsAny(s.Params().At(i).Type()):
			f.addSource(jsonPackage{}, argument)
		default:
			f.addSource(s.Params().At(i), argument)
		}
	}
}

// calleeOf returns no function for a dynamic call, and no signature for a conversion or a built-in.
func (f *jsonFlow) calleeOf(call *ast.CallExpr) (*types.Func, *types.Signature) {
	if function, is := f.objectOf(call.Fun).(*types.Func); is {
		if s := function.Origin().Signature(); s.Recv() == nil || !types.IsInterface(s.Recv().Type()) {
			return function, s
		}
	}
	if callee := f.info.Types[call.Fun]; callee.IsValue() {
		s, _ := callee.Type.Underlying().(*types.Signature)
		return nil, s
	}
	return nil, nil
}

// objectOf finds the variable, field or function that an expression names, or is a part of.
func (f *jsonFlow) objectOf(e ast.Expr) types.Object {
	switch e := ast.Unparen(e).(type) {
	case *ast.Ident:
		return f.info.ObjectOf(e)
	case *ast.SelectorExpr:
		return f.objectOf(e.Sel)
	case *ast.IndexExpr:
		return f.objectOf(e.X)
	case *ast.IndexListExpr:
		return f.objectOf(e.X)
	case *ast.SliceExpr:
		return f.objectOf(e.X)
	case *ast.StarExpr:
		return f.objectOf(e.X)
	}
	return nil
}

func (f *jsonFlow) variableOf(e ast.Expr) *types.Var {
	if v, is := f.objectOf(e).(*types.Var); is {
		return v.Origin()
	}
	return nil
}

// reach visits a place, an expression or a type whose values are encoded or decoded.
func (f *jsonFlow) reach(node any) {
	if f.reached[node] || node == (*types.Var)(nil) {
		return
	}
	f.reached[node] = true
	switch node := node.(type) {
	case ast.Expr:
		f.reachExpression(node)
	case types.Type:
		f.reachType(node)
	}
	for _, source := range f.sources[node] {
		f.reach(source)
	}
}

func (f *jsonFlow) reachExpression(e ast.Expr) {
	t := f.info.TypeOf(e)
	if f.reach(t); !holdsAny(t) {
		return
	}
	switch e := ast.Unparen(e).(type) {
	case *ast.UnaryExpr:
		f.reach(e.X)
	case *ast.CompositeLit:
		for _, element := range e.Elts {
			if pair, is := element.(*ast.KeyValueExpr); is {
				element = pair.Value
			}
			f.reach(element)
		}
	case *ast.CallExpr:
		function, s := f.calleeOf(e)
		if s == nil {
			for _, argument := range e.Args {
				f.reach(argument)
			}
			return
		}
		for i := range s.Results().Len() {
			if function == nil {
				f.reach(slotOf(s, true, i))
			} else {
				f.reach(s.Results().At(i))
			}
		}
	default:
		f.reach(f.variableOf(e))
	}
}

// holdsAny reports whether a type is the empty interface, or a container or tuple with it.
func holdsAny(t types.Type) bool {
	switch t := types.Unalias(t).(type) {
	case *types.Interface:
		return t.Empty()
	case *types.Named:
		return types.IsInterface(t) && holdsAny(t.Underlying())
	case *types.Tuple:
		return slices.ContainsFunc(slices.Collect(t.Variables()), func(v *types.Var) bool { return holdsAny(v.Type()) })
	case interface{ Elem() types.Type }:
		return holdsAny(t.Elem())
	}
	return false
}

func (f *jsonFlow) reachType(t types.Type) {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		if p := t.Obj().Pkg(); p == nil || f.packages[p.Path()] == nil || encodesItself(t) {
			return
		}
		f.reach(t.Underlying())
	case *types.Interface:
		for _, o := range f.info.Defs {
			if name, is := o.(*types.TypeName); is && !t.Empty() && implements(name.Type(), t) {
				f.reach(name.Type())
			}
		}
	case *types.Tuple:
		for v := range t.Variables() {
			f.reach(v.Type())
		}
	case *types.Struct:
		for i := range t.NumFields() {
			f.checkField(t.Field(i), reflect.StructTag(t.Tag(i)).Get("json"))
		}
	case interface{ Elem() types.Type }:
		f.reach(t.Elem())
	}
}

// implements looks for the methods itself, because [types.Implements] accepts every type that embeds
// an unknown one.
func implements(t types.Type, wanted *types.Interface) bool {
	for method := range wanted.Methods() {
		if found, _, _ := types.LookupFieldOrMethod(t, true, method.Pkg(), method.Name()); found == nil {
			return false
		}
	}
	return types.Implements(types.NewPointer(t), wanted)
}

func encodesItself(t *types.Named) bool {
	methods := types.NewMethodSet(types.NewPointer(t))
	return methods.Lookup(nil, "MarshalJSON") != nil || methods.Lookup(nil, "MarshalText") != nil
}

func (f *jsonFlow) checkField(field *types.Var, tag string) {
	if tag == "-" || !field.Exported() && !field.Embedded() {
		return
	}
	if f.reach(field.Type()); holdsAny(field.Type()) {
		f.reach(field.Origin())
	}
	t := field.Type()
	if pointer, is := t.(*types.Pointer); is {
		t = pointer.Elem()
	}
	_, isStruct := t.Underlying().(*types.Struct)
	if name, _, _ := strings.Cut(tag, ","); name == "" && field.Exported() && !(field.Embedded() && isStruct) {
		at := f.fset.Position(field.Pos())
		path, _ := filepath.Rel(f.root, at.Filename)
		f.untagged = append(f.untagged,
			fmt.Sprintf("%s:%d: %s is stored or sent as JSON: give it a name in a tag", path, at.Line, field.Name()))
	}
}
