// Recognises Kafka client libraries, because some of them need special responses.
import type { KafkaCaller } from './call.ts'
import type { KafkaConnection } from './kafka-connection.ts'

/** Maps the library names that clients report to programming languages. */
const LANGUAGES: readonly (readonly [RegExp, string])[] = [
  [/javascript|node|platformatic/, 'NODE_JS'],
  [/java/, 'JAVA'],
  [/python|aiokafka/, 'PYTHON'],
  [/dotnet/, 'DOTNET'],
  [/go$|sarama/, 'GO'],
  [/rust/, 'RUST'],
  [/librdkafka/, 'CPP'],
]

/** The language of a client library, as tools name it. */
export function languageOf(library: string): string {
  return LANGUAGES.find(([name]) => name.test(library))?.[1] ?? 'OTHER'
}

/** Whether a client uses librdkafka. The version text is checked too, because Karafka names librdkafka only there. */
export function isLibrdkafka({ software }: Pick<KafkaConnection, 'software'>): boolean {
  return /rdkafka|confluent/i.test(`${software.name} ${software.version}`)
}

/**
 * Whether a producer belongs to Kafka Streams, judged by the suffix that Streams always adds to its client id. Streams
 * recovers from a fencing error, but can stop at errors that make other clients only abort.
 */
export function isStreams({ clientId }: Pick<KafkaCaller, 'clientId'>): boolean {
  return /-StreamThread-\d+-(\S+-)?producer$/.test(clientId.slice(-100))
}

/** Whether the client is `@platformatic/kafka`, which fetches by topic id whenever Metadata has an id field. */
export function needsTopicIds({ software }: KafkaConnection): boolean {
  return software.name === 'platformatic-kafka'
}
