import { MqError } from '../../base/errors.ts'
import { SPANNING_LEVEL } from '../../protocol/catalogue/cluster.ts'
import { CATALOGUE_NAMESPACE, type CatalogueStatus } from '../../protocol/catalogue/status.ts'
import type { Participant } from './participant.ts'
import { type Answer, type Survey, statusesIn, survey, waitMs } from './survey.ts'

/** Another founder that has not seen this one has its catalogue within this time. */
const RIVAL_MS = 3000

/** Time for a founder that starts together with this broker. */
const FOUNDER_MS = 1000

/** A survey lists all brokers, and hundreds of them can wait at once. */
const SURVEY_PAUSE_MS = 10_000
const MANY_BROKERS = 12

/** Decides whether a waiting broker without a copy joins a catalogue, founds one, or stays outside. */
export class Newcomer {
  readonly #own: Participant
  readonly #founderDueMs: number
  #rivalSeenMs: number | undefined
  #paused: { readonly untilMs: number; readonly reason: unknown } | undefined

  constructor(own: Participant) {
    this.#own = own
    this.#founderDueMs = own.broker.host.clock.monoMs() + FOUNDER_MS
  }

  /**
   * @returns why the broker stays outside; undefined if it has a copy now
   * @throws MqError with the reason to wait
   */
  async decide(): Promise<string | undefined> {
    const { broker, seat } = this.#own
    const { group } = broker.catalogue
    if (!seat.isLeader)
      return this.#awaitGroup(group, `the leader of ${group} has not passed on the catalogue yet`)
    if (!seat.isBlank) return 'its store is not new'
    const founder = seat.settings.catalogueGroup
    if (founder === group) return this.#decideBy(await survey(seat.peers))
    if (founder !== '' && (await this.#joinsAt(founder))) return undefined
    const nowMs = broker.host.clock.monoMs()
    if (this.#paused && nowMs < this.#paused.untilMs) throw this.#paused.reason
    const found = await survey(seat.peers)
    return this.#decideBy(found).catch((reason) => {
      if (found.answers.size >= MANY_BROKERS) this.#paused = { untilMs: nowMs + SURVEY_PAUSE_MS, reason }
      throw reason
    })
  }

  /** Needs no survey while the founder runs and keeps the catalogue. */
  async #joinsAt(founder: string): Promise<boolean> {
    const isEnough = ({ isLeader }: CatalogueStatus): boolean => isLeader
    const leader = statusesIn(await this.#own.groups.statusesOf(founder, { isEnough })).find(isEnough)
    if (!leader?.isCleared) {
      if (this.#own.broker.host.clock.monoMs() < this.#founderDueMs)
        throw waiting(`${founder} (catalogueGroup) does not serve yet`)
      return false
    }
    if (!leader.isJoined || leader.keeper !== founder) return false
    await this.#own.join(founder)
    return true
  }

  async #decideBy(found: Survey): Promise<string | undefined> {
    const { broker, remote, seat } = this.#own
    const { group } = broker.catalogue
    const founder = seat.settings.catalogueGroup
    if (found.hasCatalogue) {
      const isKeeperLost = (await remote.search(group))[0]?.keeper === group
      if (isKeeperLost)
        throw waiting(
          `${group} is the keeper, but this store is empty. Restore it, or run: ternmq cluster recover-catalogue`,
        )
      if (remote.name === '')
        throw waiting(
          'no broker that has it responds. Start the keeper, and check innerClientAuthenticationCredentials. ' +
            `If that cluster is gone, run: ternmq namesrv delete ${CATALOGUE_NAMESPACE} ${seat.peers.clusterName}`,
        )
      await this.#own.join(remote.name)
      return undefined
    }
    if (!found.isAnswered) throw waiting('no NameServer responds')
    if (founder === '') return 'the cluster has none'
    return founder === group
      ? this.#found(found)
      : this.#awaitGroup(founder, `${founder} (catalogueGroup) has not founded it yet`)
  }

  async #awaitGroup(group: string, reason: string): Promise<string> {
    const { cluster, groups } = this.#own
    const answers = await groups.statusesOf(group, {
      more: [cluster.leaderAddress],
      isEnough: ({ isLeader }) => isLeader,
    })
    const isOutside = (answer: Answer): boolean =>
      typeof answer === 'object' ? answer.isLeader && servesOutside(answer) : answer === 'foreign'
    if ([...answers.values()].some(isOutside)) return `${group} is outside it`
    throw waiting(reason)
  }

  async #found({ answers }: Survey): Promise<string | undefined> {
    const { broker, seat } = this.#own
    const own = seat.status()
    const others = new Map([...answers].filter(([address]) => address !== own.address))
    for (const [address, answer] of others) {
      if (answer === 'unreachable') throw waiting(`${address} may have one, and does not respond`)
      if (answer === 'foreign' || (answer !== 'down' && answer.group !== own.group && servesOutside(answer)))
        return `the broker at ${address} works without one`
    }
    const [rival] = statusesIn(others)
      .flatMap(({ group, keeper }) => (group === keeper && group !== own.group ? group : []))
      .sort()
    const nowMs = broker.host.clock.monoMs()
    if (rival !== undefined) {
      this.#rivalSeenMs ??= nowMs
      if (rival < own.group || nowMs < this.#rivalSeenMs + waitMs(seat.peers, RIVAL_MS))
        throw waiting(`${rival} may found it`)
    }
    // later levels do not change the catalogue, so they must not exclude older programs from it
    const { level, tableLevel = level } = broker.store.features.state
    await this.#own.found(Math.min(tableLevel, SPANNING_LEVEL))
    return undefined
  }
}

export function waiting(reason: string): MqError {
  return new MqError('busy', reason)
}

function servesOutside({ isCleared, isJoined }: CatalogueStatus): boolean {
  return isCleared && !isJoined
}
