import { MqError } from '../../base/errors.ts'
import { catalogueLevelFor } from '../../protocol/catalogue/cluster.ts'
import { CATALOGUE_NAMESPACE, type CatalogueStatus } from '../../protocol/catalogue/status.ts'
import type { CatalogueParticipant } from './participant.ts'
import { type StatusResponse, type Survey, scaledWaitMs, statusesIn, survey } from './survey.ts'

/** How long to wait for another broker that may be founding a catalogue without having seen this one. */
const RIVAL_FOUNDER_WAIT_MS = 3000

/** Wait for the catalogue's founding group, in case it starts together with this broker. */
const FOUNDER_WAIT_MS = 1000

/** Pause between catalogue searches in a large cluster. Each lists all brokers, and hundreds can search at once. */
const SURVEY_PAUSE_MS = 10_000
const SURVEY_PAUSE_BROKERS_MIN = 12

/** Decides whether a broker without a catalogue copy joins a catalogue, founds one, or stays outside. */
export class CatalogueJoinDecision {
  readonly #participant: CatalogueParticipant
  readonly #founderDueMs: number
  #rivalSeenMs: number | undefined
  #surveyPause: { readonly untilMs: number; readonly reason: unknown } | undefined

  constructor(own: CatalogueParticipant) {
    this.#participant = own
    this.#founderDueMs = own.broker.host.clock.monoMs() + FOUNDER_WAIT_MS
  }

  /**
   * @returns why the broker stays outside the catalogue; undefined if it has joined or founded one
   * @throws MqError with the reason to keep waiting
   */
  async decide(): Promise<string | undefined> {
    const { broker, membership } = this.#participant
    const { group } = broker.catalogue
    if (!membership.isLeader)
      return this.#awaitGroup(group, `the leader of ${group} has not passed on the catalogue yet`)
    if (!membership.isBlank) return 'its store is not new'
    const founder = membership.settings.catalogueGroup
    if (founder === group) return this.#decideBy(await survey(membership.peers))
    if (founder !== '' && (await this.#joinsAt(founder))) return undefined
    const nowMs = broker.host.clock.monoMs()
    if (this.#surveyPause && nowMs < this.#surveyPause.untilMs) throw this.#surveyPause.reason
    const found = await survey(membership.peers)
    return this.#decideBy(found).catch((reason) => {
      if (found.answers.size >= SURVEY_PAUSE_BROKERS_MIN)
        this.#surveyPause = { untilMs: nowMs + SURVEY_PAUSE_MS, reason }
      throw reason
    })
  }

  /** Joins the catalogue at its founding group, if that runs and is still the keeper, instead of searching. */
  async #joinsAt(founder: string): Promise<boolean> {
    const isEnough = ({ isLeader }: CatalogueStatus): boolean => isLeader
    const leader = statusesIn(await this.#participant.groups.statusesOf(founder, { isEnough })).find(isEnough)
    if (!leader?.isCleared) {
      if (this.#participant.broker.host.clock.monoMs() < this.#founderDueMs)
        throw mustWaitError(`${founder} (catalogueGroup) does not serve yet`)
      return false
    }
    if (!leader.isJoined || leader.keeper !== founder) return false
    await this.#participant.join(founder)
    return true
  }

  async #decideBy(found: Survey): Promise<string | undefined> {
    const { broker, remote, membership } = this.#participant
    const { group } = broker.catalogue
    const founder = membership.settings.catalogueGroup
    if (found.hasCatalogue) {
      const isKeeperLost = (await remote.search(group))[0]?.keeper === group
      if (isKeeperLost)
        throw mustWaitError(
          `${group} is the keeper, but this store is empty. Restore it, or run: ternmq cluster recover-catalogue`,
        )
      if (remote.name === '')
        throw mustWaitError(
          'no broker that has it responds. Start the keeper, and check innerClientAuthenticationCredentials. ' +
            `If that cluster is gone, run: ternmq namesrv delete ${CATALOGUE_NAMESPACE} ${membership.peers.clusterName}`,
        )
      await this.#participant.join(remote.name)
      return undefined
    }
    if (!found.isAnswered) throw mustWaitError('no NameServer responds')
    if (founder === '') return 'the cluster has none'
    return founder === group
      ? this.#foundCatalogue(found)
      : this.#awaitGroup(founder, `${founder} (catalogueGroup) has not founded it yet`)
  }

  async #awaitGroup(group: string, reason: string): Promise<string> {
    const { cluster, groups } = this.#participant
    const answers = await groups.statusesOf(group, {
      more: [cluster.leaderAddress],
      isEnough: ({ isLeader }) => isLeader,
    })
    const isOutside = (answer: StatusResponse): boolean =>
      typeof answer === 'object' ? answer.isLeader && servesOutside(answer) : answer === 'foreign'
    if ([...answers.values()].some(isOutside)) return `${group} is outside it`
    throw mustWaitError(reason)
  }

  async #foundCatalogue({ answers }: Survey): Promise<string | undefined> {
    const { broker, membership } = this.#participant
    const own = membership.status()
    const others = new Map([...answers].filter(([address]) => address !== own.address))
    for (const [address, answer] of others) {
      if (answer === 'unreachable') throw mustWaitError(`${address} may have one, and does not respond`)
      if (answer === 'foreign' || (answer !== 'down' && answer.group !== own.group && servesOutside(answer)))
        return `the broker at ${address} works without one`
    }
    const [rival] = statusesIn(others)
      .flatMap(({ group, keeper }) => (group === keeper && group !== own.group ? group : []))
      .sort()
    const nowMs = broker.host.clock.monoMs()
    if (rival !== undefined) {
      this.#rivalSeenMs ??= nowMs
      if (
        rival < own.group ||
        nowMs < this.#rivalSeenMs + scaledWaitMs(membership.peers, RIVAL_FOUNDER_WAIT_MS)
      )
        throw mustWaitError(`${rival} may found it`)
    }
    const { level, tableLevel = level } = broker.store.features.state
    await this.#participant.found(catalogueLevelFor(tableLevel))
    return undefined
  }
}

export function mustWaitError(reason: string): MqError {
  return new MqError('busy', reason)
}

function servesOutside({ isCleared, isJoined }: CatalogueStatus): boolean {
  return isCleared && !isJoined
}
