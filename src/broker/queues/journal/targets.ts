// The target queues of a message, encoded with `Packer`. A reader skips both lists, so fan-out costs it nothing.
//
//     length, (queue id, level)*                        for `salvage` and tails
//     data, length, (queue id:uint48, data:uint32)*     the usual `queueData`, and the others by ascending id
import { clearList } from '../../../base/clear-list.ts'
import { firstIndex } from '../../../base/first-index.ts'
import { malformed, numberBytes, type Packer, Unpacker } from '../model/packing.ts'

/** A message's record lists at most this many target queues for recovery. */
const LISTED_QUEUES_MAX = 4096

const [ID_BYTES, ROW_BYTES] = [6, 10]

/** Collects the target queues of one message. */
export class Targets {
  /** Queue ids and levels, alternating. */
  readonly #idsAndLevels: number[] = []
  readonly #queueData: number[] = []
  #listedBytes = 0
  /** The per-queue value (such as MQTT QoS) that most target queues share, and its Boyer-Moore vote counter. */
  #majorityData = 0
  #majorityLead = 0

  get count(): number {
    return this.#queueData.length
  }

  clear(): void {
    clearList(this.#idsAndLevels)
    clearList(this.#queueData)
    this.#listedBytes = 0
    this.#majorityLead = 0
  }

  add(queueId: number, level: number, note: number): void {
    this.#idsAndLevels.push(queueId, level)
    if (this.#queueData.push(note) <= LISTED_QUEUES_MAX)
      this.#listedBytes += numberBytes(queueId) + numberBytes(level)
    if (this.#majorityLead === 0) this.#majorityData = note
    this.#majorityLead += note === this.#majorityData ? 1 : -1
  }

  pack(out: Packer): void {
    out.number(this.#listedBytes)
    for (let at = 0; at < 2 * Math.min(this.count, LISTED_QUEUES_MAX); at++)
      out.number(this.#idsAndLevels[at] as number)
    out.number(this.#majorityData)
    if (this.#majorityLead === this.count) out.number(0)
    else this.#packOthers(out)
  }

  #packOthers(out: Packer): void {
    const idOf = (index: number): number => this.#idsAndLevels[2 * index] as number
    const others = [...this.#queueData.keys()].filter(
      (index) => this.#queueData[index] !== this.#majorityData,
    )
    const rows = Buffer.allocUnsafe(others.length * ROW_BYTES)
    let at = 0
    for (const index of others.sort((one, other) => idOf(one) - idOf(other)))
      at = rows.writeUInt32BE(this.#queueData[index] as number, rows.writeUIntBE(idOf(index), at, ID_BYTES))
    out.number(at).bytes(rows, 0, at)
  }
}

export function* listedTargets(input: Unpacker): Generator<{ queueId: number; level: number }> {
  const list = new Unpacker(input.bytes, input.skipField(), input.at)
  while (!list.isAtEnd) yield { queueId: list.number(), level: list.number() }
}

/** Skips a message's encoded target queues, and returns its per-queue value (such as MQTT QoS) for one of them. */
export function readQueueData(input: Unpacker, queueId: number): number {
  input.skipField()
  const usual = input.number()
  const from = input.skipField()
  return from === input.at ? usual : (queueDataIn(input.bytes.subarray(from, input.at), queueId) ?? usual)
}

function queueDataIn(rows: Buffer, queueId: number): number | undefined {
  const count = rows.length / ROW_BYTES
  if (!Number.isInteger(count)) throw malformed()
  const idOf = (row: number): number => rows.readUIntBE(row * ROW_BYTES, ID_BYTES)
  const row = firstIndex(0, count, (each) => idOf(each) >= queueId)
  return row < count && idOf(row) === queueId ? rows.readUInt32BE(row * ROW_BYTES + ID_BYTES) : undefined
}
