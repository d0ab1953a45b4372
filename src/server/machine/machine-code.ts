// The entry point of the bundle for `--shards`, `--replicas`, and machines in a catalogue.
export { RunningMachine } from './running-machine.ts'
