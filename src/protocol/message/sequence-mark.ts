/** Property with the sequence numbers of a producer's messages. Each queue has its own sequence. */
export const SEQUENCE = 'TERN_SEQUENCE'

/** Maximum number of failed sends that one sequence property lists. */
export const FAILED_SENDS_MAX = 32

/** Sequence number of a message, and the state of the previous messages of its producer in the same queue. */
export interface SequenceMark {
  /** Unique name of the producer. */
  readonly producer: string
  /** The message's sequence number, starting at 1. */
  readonly number: number
  /** All sends up to this number have ended. They were successful unless listed in `unsure`. */
  readonly settled: number
  /** Numbers of failed sends. Their messages may be stored, but the producer received no confirmation. */
  readonly unsure: readonly number[]
}

/** Formats `producer number settled unsure,unsure`. The last part is omitted if it is empty. */
export function sequenceText({ number, producer, settled, unsure }: SequenceMark): string {
  const parts = [producer, number, settled, ...(unsure.length > 0 ? [unsure.join()] : [])]
  return parts.join(' ')
}

/** Parses the value of the property; undefined if it is invalid. */
export function parseSequence(text: string): SequenceMark | undefined {
  const match = /^(\S+) (\d{1,15}) (\d{1,15})(?: (\d{1,15}(?:,\d{1,15})*))?$/.exec(text)
  if (!match) return undefined
  const [, producer = '', number, settled, unsure] = match
  return {
    producer,
    number: Number(number),
    settled: Number(settled),
    unsure: unsure?.split(',').map(Number) ?? [],
  }
}
