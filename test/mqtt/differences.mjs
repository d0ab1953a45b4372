// Where TernMQ deliberately differs from Mosquitto. No check asks which broker it runs against: it reads a value here.

const DIFFERENCES = {
  // MQTT 3.1.1 §3.3.5 requires it for a single copy. Mosquitto uses the QoS of the filter without wildcards.
  overlapHasHighestQos: { ternmq: true, mosquitto: false },
  // Mosquitto checks its revocation lists only in handshakes, so a stolen device keeps its connection.
  revocationCloses: { ternmq: true, mosquitto: false },
}

/** The values for `ternmq` or `mosquitto`, by name. */
export function traitsOf(kind) {
  return Object.fromEntries(Object.entries(DIFFERENCES).map(([name, values]) => [name, values[kind]]))
}
