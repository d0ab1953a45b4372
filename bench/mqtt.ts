// Measures MQTT: messages and connections beside Mosquitto and aedes, and large states of TernMQ alone.
// The parts `devices` and `follower` need a limit of 20,000 open files.
import { MOSQUITTO_VERSION } from '../test/harness/mosquitto.ts'
import { measureDevices, measureFollower, measureSecureDevices, measureSimulated } from './mqtt/devices.ts'
import { measureFootprint } from './mqtt/footprint.ts'
import { measureOffline, measureRetained } from './mqtt/large-states.ts'
import { measureLiteTopics } from './mqtt/lite-topics.ts'
import { measureMessages } from './mqtt/messages.ts'
import { runParts } from './parts/bench.ts'
import { ON_NODE_20 } from './peer/server-name.ts'

const PARTS = {
  messages: measureMessages,
  footprint: measureFootprint,
  tls: measureSecureDevices,
  devices: measureDevices,
  follower: measureFollower,
  simulated: measureSimulated,
  offline: measureOffline,
  retained: measureRetained,
  lite: measureLiteTopics,
} as const

await runParts({
  name: 'mqtt',
  parts: PARTS,
  peers: { ...ON_NODE_20, mosquitto: `Mosquitto ${MOSQUITTO_VERSION}`, aedes: 'aedes 1.2.0' },
})
