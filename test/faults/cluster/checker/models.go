package main

import (
	"fmt"

	"github.com/anishathalye/porcupine"
)

// The state of each model is one number, which begins at 0.
var models = map[string]porcupine.Model{
	"queue":  modelOf(queueStep),
	"offset": modelOf(registerStep),
	"topic":  modelOf(registerStep),
	"entry":  modelOf(registerStep),
	"lock":   modelOf(lockStep),
}

// queueStep has the number of messages as its state. The value of an append is the offset of its message.
func queueStep(length int64, op operation) (bool, int64) {
	if op.Kind == "append" {
		return op.Value == length, length + 1
	}
	return op.Value == length, length
}

func registerStep(value int64, op operation) (bool, int64) {
	if op.Kind == "write" {
		return true, op.Value
	}
	return op.Value == value, value
}

// lockStep has the number of the holder as its state, or 0. The value of an operation is its client.
func lockStep(holder int64, op operation) (bool, int64) {
	isAvailable := holder == 0 || holder == op.Value
	switch {
	case op.Kind == "denied":
		return !isAvailable, holder
	case op.Kind == "lock" && isAvailable:
		return true, op.Value
	case op.Kind == "lock":
		return op.ReturnUs == nil, holder
	case holder == op.Value:
		return true, 0
	default:
		return true, holder
	}
}

func modelOf(step func(int64, operation) (bool, int64)) porcupine.Model {
	return porcupine.Model{
		Init: func() any { return int64(0) },
		Step: func(state, input, _ any) (bool, any) { return step(state.(int64), input.(operation)) },
		DescribeOperation: func(input, _ any) string {
			return fmt.Sprint(input.(operation).Kind, " ", input.(operation).Value)
		},
	}
}
