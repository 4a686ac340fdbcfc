package main

import (
	"fmt"
	"log"
	"os"
	"slices"
	"strings"

	_ "go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	_ "go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
)

// describe adds a line for each field and enum value of a message, and of the messages in it.
func describe(message protoreflect.MessageDescriptor, lines map[string]bool) {
	for i := range message.Fields().Len() {
		field := message.Fields().Get(i)
		line := fmt.Sprint(field.FullName(), " ", field.Number(), field.Cardinality(), field.Kind(), field.ContainingOneof() != nil)
		if lines[line] {
			return
		}
		lines[line] = true
		if inner := field.Message(); inner != nil {
			lines[line+" "+string(inner.FullName())] = true
			describe(inner, lines)
		}
		for j := 0; field.Enum() != nil && j < field.Enum().Values().Len(); j++ {
			value := field.Enum().Values().Get(j)
			lines[fmt.Sprint(line, " ", value.Name(), " ", value.Number())] = true
		}
	}
}

// compareDescriptors checks that each method in our descriptor set has the messages of etcd's.
func compareDescriptors(path string) {
	var set descriptorpb.FileDescriptorSet
	if err := proto.Unmarshal(must(os.ReadFile(path)), &set); err != nil {
		log.Fatal(err)
	}
	ours, theirs := map[string]bool{}, map[string]bool{}
	add := func(method protoreflect.MethodDescriptor, lines map[string]bool) {
		lines[fmt.Sprint(method.FullName(), method.IsStreamingClient(), method.IsStreamingServer())] = true
		describe(method.Input(), lines)
		describe(method.Output(), lines)
	}
	must(protodesc.NewFiles(&set)).RangeFiles(func(file protoreflect.FileDescriptor) bool {
		for i := 0; i < file.Services().Len() && !strings.HasPrefix(string(file.Package()), "kvstore"); i++ {
			for methods, j := file.Services().Get(i).Methods(), 0; j < methods.Len(); j++ {
				add(methods.Get(j), ours)
				add(must(protoregistry.GlobalFiles.FindDescriptorByName(methods.Get(j).FullName())).(protoreflect.MethodDescriptor), theirs)
			}
		}
		return true
	})
	var differences []string
	for side, pair := range map[string][2]map[string]bool{"kvstore": {ours, theirs}, "etcd": {theirs, ours}} {
		for line := range pair[0] {
			if !pair[1][line] {
				differences = append(differences, line+": only in "+side)
			}
		}
	}
	if slices.Sort(differences); len(differences) > 0 {
		log.Fatal(strings.Join(differences, "\n"))
	}
	fmt.Println(len(ours), "methods, fields and enum values are equal")
}
