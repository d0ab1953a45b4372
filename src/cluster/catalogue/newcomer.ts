import { MqError } from '../../base/errors.ts'
import { CATALOGUE_NAMESPACE, type CatalogueStatus } from '../../protocol/catalogue/status.ts'
import type { Participant } from './participant.ts'
import { type Answer, type Survey, statusesIn, survey } from './survey.ts'

/** Another founder that has not seen this one has its catalogue within this time. */
const RIVAL_MS = 3000

/** Decides whether a waiting broker without a copy joins a catalogue, founds one, or stays outside. */
export class Newcomer {
  readonly #own: Participant
  #rivalSeenMs: number | undefined

  constructor(own: Participant) {
    this.#own = own
  }

  /**
   * @returns why the broker stays outside; undefined if it has a copy now
   * @throws MqError with the reason to wait
   */
  async decide(): Promise<string | undefined> {
    const { broker, remote, seat } = this.#own
    const { group } = broker.catalogue
    if (!seat.isLeader)
      return this.#awaitGroup(group, `the leader of ${group} has not passed on the catalogue yet`)
    if (!seat.isBlank) return 'its store is not new'
    const found = await survey(seat.peers)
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
      if (rival < own.group || nowMs < this.#rivalSeenMs + RIVAL_MS) throw waiting(`${rival} may found it`)
    }
    await this.#own.found()
    return undefined
  }
}

export function waiting(reason: string): MqError {
  return new MqError('busy', reason)
}

function servesOutside({ isCleared, isJoined }: CatalogueStatus): boolean {
  return isCleared && !isJoined
}
