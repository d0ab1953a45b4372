// `StoredKafkaGroup.members` of a consumer or share group is a list of records, each in base64 and followed by a space.
// A change appends records, and the last record of a member id wins. This is part of the store format.
import { decodeValue, encodeValue } from '../codec/flexible-value.ts'
import { optional, string, struct, type Type } from '../codec/schema.ts'

export class MemberRecords<State> {
  /** The schema of one record. A null `state` means that the member has left. */
  readonly #layout: Type<{ readonly id: string; readonly state: State | null }>

  constructor(state: Type<State>) {
    this.#layout = struct({ id: string, state: optional(state) })
  }

  encode(id: string, state: State | undefined): string {
    return `${encodeValue(this.#layout, { id, state: state ?? null }).toString('base64')} `
  }

  /** Decodes stored member records to each member's latest state, by member id. @throws MqError badBody */
  decode(records: string): Map<string, State> {
    const states = new Map<string, State>()
    for (const record of records.split(' ').slice(0, -1)) {
      const { id, state } = decodeValue(this.#layout, Buffer.from(record, 'base64'))
      if (state) states.set(id, state)
      else states.delete(id)
    }
    return states
  }
}
