import type { UserDirectory } from '../auth/user-directory.ts'
import { MqError, messageOf } from '../base/errors.ts'
import { CATALOGUE_FEATURE } from '../base/release.ts'
import { Scope } from '../base/scope.ts'
import { waitUntil } from '../base/wait-until.ts'
import { endpointText } from '../base/written/address.ts'
import type { Broker } from '../broker/broker.ts'
import { CLUSTER } from '../protocol/catalogue/cluster.ts'
import type { CatalogueStatus } from '../protocol/catalogue/status.ts'
import type { Request, Response } from '../protocol/frame/request.ts'
import { RequestCode } from '../protocol/frame/request-code.ts'
import { Timing } from '../replication/raft/timing.ts'
import type { Membership } from './catalogue/participant.ts'
import type { CatalogueParticipation } from './catalogue/participation.ts'
import { PeerTrust } from './catalogue/peer-trust.ts'
import { type SurveyParts, survey } from './catalogue/survey.ts'
import type { Cluster } from './cluster.ts'
import type { ClusterConfig, ClusterSettings } from './cluster-config.ts'
import type { ProcessParts } from './process-parts.ts'

/** Delay before searching for a catalogue again. Brokers register with a restarted NameServer within this time. */
const SEARCH_AGAIN_MS = 2500

/** After this time, startup completes even if the broker still waits for the catalogue. */
const START_MS_MAX = 2000

/** Connects one opened broker with the catalogue. It loads the catalogue's code only if the broker is in one. */
export class CatalogueMembership implements Membership {
  readonly broker: Broker
  readonly cluster: Cluster
  readonly directory: UserDirectory
  readonly scope: Scope
  readonly peers: SurveyParts
  isOpen = false
  wasCleared = false
  readonly #config: ClusterConfig
  #participation: CatalogueParticipation | undefined

  constructor(
    broker: Broker,
    cluster: Cluster,
    { config, directory, signer }: Pick<ProcessParts, 'config' | 'directory' | 'signer'>,
  ) {
    const { catalogue, host, settings } = broker
    const { client, namesrvAddrs } = cluster
    this.broker = broker
    this.cluster = cluster
    this.directory = directory
    this.#config = config
    this.scope = new Scope(host.clock)
    const trust = PeerTrust.of(config.values, signer)
    this.peers = {
      host,
      trust,
      timing: new Timing(config.values.raftElectionTimeoutMs),
      scope: this.scope,
      client,
      namesrvAddrs,
      clusterName: settings.brokerClusterName,
    }
    cluster.catalogueHandler = (request) => this.#respond(request)
    catalogue.listen(this.update)
    this.scope.onClose(cluster.clearance.watch(this.update))
  }

  get settings(): ClusterSettings {
    return this.#config.values
  }

  get storedSettings(): object {
    return this.#config.stored
  }

  get isLeader(): boolean {
    return this.isOpen && !this.scope.isClosed && this.cluster.role === 'leader'
  }

  get isBlank(): boolean {
    const { catalogue, store, topics } = this.broker
    return (
      store.log.end === 0 &&
      store.features.allows(CATALOGUE_FEATURE) &&
      !catalogue.isJoined &&
      topics.all().every(({ name }) => topics.isSystem(name)) &&
      [...catalogue.sections.values()].every(
        (section) => section.isBlank?.() ?? [...section.keys()].length === 0,
      )
    )
  }

  /**
   * Decides whether the broker must wait for the catalogue. Called each time before the main port opens.
   * @throws MqError closed
   */
  async prepare(): Promise<void> {
    const { clearance } = this.cluster
    const isFirst = !clearance.isChecked
    this.wasCleared = !isFirst && clearance.isCleared
    if (this.broker.catalogue.isJoined) clearance.refuseClients('it has not asked the keeper yet')
    else if (isFirst && (this.settings.namesrvAddr || this.settings.catalogueGroup)) await this.#search(true)
    clearance.isChecked = true
    if (!clearance.isCleared) await this.#load()
    if (this.scope.isClosed) throw new MqError('closed', 'the broker was stopped during its start')
  }

  /** Called when the main port is open and the role is settled. */
  open(): void {
    this.isOpen = true
    this.update()
  }

  /** Waits briefly until the broker serves clients and has registered its topics. */
  async settled(): Promise<void> {
    const { clearance, registration } = this.cluster
    const isDone = (): boolean => this.scope.isClosed || (clearance.isCleared && !registration.problem)
    if (this.#participation) await waitUntil(this.broker.host.clock, isDone, START_MS_MAX)
  }

  /** Called when the role, the catalogue copy or the permission to serve clients has changed. */
  readonly update = (): void => {
    const { catalogue, host } = this.broker
    if (this.#participation) this.#participation.update()
    else if (this.isOpen && (catalogue.isJoined || !this.cluster.clearance.isCleared))
      this.#load().catch((error) =>
        host.log.error({ error: messageOf(error) }, 'could not load the code for the catalogue'),
      )
  }

  status(): CatalogueStatus {
    const { catalogue, settings } = this.broker
    const { clearance, leaderAddress } = this.cluster
    const { applied, group, isJoined, position } = catalogue
    const address = endpointText(settings.advertised)
    return {
      clusterName: settings.brokerClusterName,
      ...{ applied, group, isJoined, position },
      address,
      proof: this.peers.trust?.proofFor({ address, group }),
      machine: this.settings.machineName || settings.advertised.host,
      zone: this.settings.machineZone,
      isLeader: this.isLeader,
      leader: leaderAddress,
      isCleared: clearance.isCleared,
      keeper: isJoined ? (catalogue.get(CLUSTER, '')?.keeper ?? '') : this.settings.catalogueGroup,
      problem: clearance.problem ?? this.#participation?.problem ?? '',
    }
  }

  #respond(request: Request): Response | Promise<Response> {
    if (request.code === RequestCode.TERN_GET_CATALOGUE_STATUS)
      return { body: Buffer.from(JSON.stringify(this.status())) }
    return this.#participation?.respond(request) ?? this.#load().then((loaded) => loaded.respond(request))
  }

  async #search(mayBeEarly: boolean): Promise<void> {
    if (!this.isBlank) return
    const found = this.settings.catalogueGroup ? undefined : await survey(this.peers)
    if (this.scope.isClosed || !this.isBlank) return
    if (!found || found.hasCatalogue) this.cluster.clearance.refuseClients('its store is new')
    else if (mayBeEarly || !found.isAnswered)
      this.scope.after(SEARCH_AGAIN_MS, () => void this.#search(!found.isAnswered))
  }

  async #load(): Promise<CatalogueParticipation> {
    const { participate } = await import('./catalogue-code.ts')
    this.#participation ??= participate(this)
    this.#participation.update()
    return this.#participation
  }
}
