import type { BrokerChoice, Fields } from '../../../../admin/cluster/cluster.ts'
import { isOutage, WAIT_SECONDS_MAX } from '../../../../admin/cluster/failover.ts'
import type { RequestId } from '../../../../admin/cluster/servers.ts'
import { pause, type VerbContext } from '../../../../admin/verb.ts'
import { ClientError } from '../../../../client/client-error.ts'
import { askHosts, hostsAddress } from './vhost-calls.ts'

const RETRY_MS = 500

/** Sends the requests of a long command to the broker of a virtual host, and follows it through a leader change or a restart. */
export class HostRequests {
  /** Whether a response was lost, so that its request may have had an effect. */
  hasLostResponse = false
  readonly #context: VerbContext
  readonly #code: RequestId
  readonly #fields: BrokerChoice & Fields
  #broker: string | undefined

  constructor(context: VerbContext, code: RequestId, fields: BrokerChoice & Fields) {
    this.#context = context
    this.#code = code
    this.#fields = fields
  }

  /**
   * Waits for a busy broker, which has changed nothing.
   * @param mayRepeat whether to wait for an unavailable one too, which may have handled the request
   */
  async ask<Report>(more: Fields, mayRepeat: boolean): Promise<Report> {
    const context = this.#context
    for (const untilMs = context.clock.monoMs() + WAIT_SECONDS_MAX * 1000; ; await pause(context, RETRY_MS))
      try {
        this.#broker ??= await hostsAddress(context, this.#fields)
        return await askHosts(context, this.#code, { ...this.#fields, ...more, broker: this.#broker })
      } catch (error) {
        const isOver = context.signal.aborted || context.clock.monoMs() > untilMs
        if (!(error instanceof ClientError) || !this.#isTemporary(error, mayRepeat) || isOver) throw error
      }
  }

  #isTemporary(error: ClientError, mayRepeat: boolean): boolean {
    // During an election, the search for the broker finds no master.
    if (this.#broker === undefined) return mayRepeat && (error.code === 'notFound' || isOutage(error))
    if (!isOutage(error) || error.code === 'notWritable') return false
    if (error.code === 'busy') return true
    this.hasLostResponse = true
    this.#broker = undefined
    return mayRepeat
  }
}
