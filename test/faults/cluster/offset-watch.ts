import type { RemotingCommand } from '#ternmq/protocol/frame/remoting-command.ts'
import { ResponseCode } from '#ternmq/protocol/frame/response-code.ts'
import type { Group } from './group.ts'
import type { Loops } from './loops.ts'
import type { OfficialClient } from './official-client.ts'
import { offsetQuery } from './probes.ts'
import type { Requests } from './requests.ts'
import { LOAD } from './sequence-load.ts'

const REST_MS = 100
const RESPONSE_MS_MAX = 300

/** Reads the committed offsets of the official consumers again and again, through one member after the other. */
export class OffsetWatch {
  readonly #stepsBack: string[] = []
  #readCount = 0
  #forwardCount = 0

  constructor(loops: Loops, { members }: Group, requests: Requests, clients: readonly OfficialClient[]) {
    for (const { group } of clients) {
      for (let queueId = 0; queueId < LOAD.queueCount; queueId++) {
        let turn = queueId
        let last = -1
        loops.add(REST_MS, async () => {
          const address = members[turn++ % members.length]?.address ?? ''
          if (!requests.isConnected(address)) return
          const response = await requests.ask(address, offsetQuery(group, queueId), RESPONSE_MS_MAX)
          last = this.#take(`${group} in queue ${queueId}`, last, response)
        })
      }
    }
  }

  get hasMoved(): boolean {
    return this.#forwardCount > 0
  }

  /** @throws Error if an offset has gone backwards */
  check(): string {
    const { length } = this.#stepsBack
    if (length > 0) throw new Error(`${length} steps back: ${this.#stepsBack.slice(0, 8).join('; ')}`)
    return `${this.#readCount} reads, ${this.#forwardCount} steps forward, 0 back`
  }

  /** @returns the offset that the group has now, as far as it is known */
  #take(reader: string, last: number, response: RemotingCommand | undefined): number {
    if (response?.code !== ResponseCode.SUCCESS && response?.code !== ResponseCode.QUERY_NOT_FOUND)
      return last
    const offset = Number(response.extFields.offset ?? -1)
    this.#readCount++
    if (offset > last) this.#forwardCount++
    if (offset < last)
      this.#stepsBack.push(`${reader} from ${last} to ${offset} at ${new Date().toISOString()}`)
    return offset
  }
}
