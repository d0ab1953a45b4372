const HTTP_START = /^(GET|HEAD|POST|PUT|DELETE|OPTIONS|PATCH|CONNECT) /

/** The API key of ApiVersions, the first request of Kafka's clients. */
const KAFKA_FIRST_KEY = 18

/** Names the protocol that the peer speaks instead of RocketMQ's, if a frame's first eight bytes reveal it. */
export function otherProtocolAt(source: Buffer, at: number): string | undefined {
  const start = source.toString('latin1', at, at + 8)
  if (source[at] === 0x16 && source[at + 1] === 3)
    return 'the client uses TLS, but this port has no certificate. Set tlsServerCertPath and tlsServerKeyPath, or turn TLS off in the client'
  if (start === 'PRI * HT')
    return "the client uses HTTP/2 or gRPC, but this port has RocketMQ's remoting protocol. Use a remoting client"
  if (HTTP_START.test(start))
    return "the client uses HTTP, but this port has RocketMQ's remoting protocol. Probes and /metrics are at httpPort"
  if (source[at + 4] === 0 && source[at + 5] === KAFKA_FIRST_KEY && source[at + 6] === 0)
    return "the client uses Kafka's protocol, but this port has RocketMQ's remoting protocol. Give it the broker's kafkaListenPort"
  return undefined
}
