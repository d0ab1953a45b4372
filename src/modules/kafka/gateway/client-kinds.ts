// Recognises client libraries. Some get other responses than the rest.
import type { KafkaCaller } from './call.ts'
import type { KafkaConnection } from './kafka-connection.ts'

/** By the names that client libraries give themselves. */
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

/** Bindings give their own name. Some, such as Karafka, name the library only in their version. */
export function isLibrdkafka({ software }: Pick<KafkaConnection, 'software'>): boolean {
  return /rdkafka|confluent/i.test(`${software.name} ${software.version}`)
}

/**
 * Kafka Streams replaces a producer that is fenced, but can stop at the errors that tell other programs to abort.
 * It names its producers like this, also if `client.id` is set.
 */
export function isStreams({ clientId }: Pick<KafkaCaller, 'clientId'>): boolean {
  return /-StreamThread-\d+-(\S+-)?producer$/.test(clientId.slice(-100))
}

/** If Metadata has the field for a topic's id, `@platformatic/kafka` sends that to Fetch instead of the name. */
export function needsTopicIds({ software }: KafkaConnection): boolean {
  return software.name === 'platformatic-kafka'
}
