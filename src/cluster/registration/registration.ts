import type { Broker } from '../../broker/broker.ts'
import type { RemotingClient } from '../../remoting/remoting-client.ts'
import type { Clearance } from '../clearance.ts'
import {
  BrokerRegistration,
  type RegisteredMaster,
  type RegistrationSettings,
} from './broker-registration.ts'
import { NameClaim } from './name-claim.ts'
import type { TopicUpload } from './topic-upload.ts'

/** A broker's entry at the NameServers. The claim to its name stays, while each role has a `BrokerRegistration`. */
export class Registration {
  readonly claim: NameClaim
  /** Called before the broker registers, once for each of its roles. */
  onAnnounce: () => void = () => undefined
  readonly #broker: Broker
  readonly #client: Pick<RemotingClient, 'invoke' | 'connected'>
  readonly #settings: RegistrationSettings | undefined
  readonly #clearance: Clearance
  #isWaiting = false
  #moreNamesrvs: readonly string[] = []
  #present: BrokerRegistration | undefined

  /** @param settings undefined if the broker registers nowhere */
  constructor(
    broker: Broker,
    client: Pick<RemotingClient, 'invoke' | 'connected'>,
    settings: RegistrationSettings | undefined,
    clearance: Clearance,
  ) {
    this.#clearance = clearance
    this.#broker = broker
    this.#client = client
    this.#settings = settings
    this.claim = new NameClaim(broker, client)
  }

  /** Why clients cannot find the broker. Undefined if at least one NameServer has it, or none is set. */
  get problem(): string | undefined {
    return this.claim.registrationProblem ?? this.#clearance.problem ?? this.#present?.problem
  }

  /** Whether the broker may register, but no NameServer has its topics yet. */
  get isPending(): boolean {
    const { isStandby, registrationProblem } = this.claim
    return !isStandby && registrationProblem === undefined && this.#present?.problem !== undefined
  }

  /** See `ReplicationStatus`. */
  get groupBefore(): string | undefined {
    return this.#present?.groupBefore
  }

  /** Registers with the NameServers, now and periodically. A later call does so in the broker's new role. */
  async announce(): Promise<void> {
    const settings = this.#settings
    if (!settings) return
    this.onAnnounce()
    this.#present?.pause()
    this.#isWaiting = !this.#clearance.isCleared
    this.#present = new BrokerRegistration(this.#broker, {
      client: this.#client,
      claim: this.claim,
      settings: { ...settings, isWaiting: this.#isWaiting },
    })
    this.#present.registerAlso(this.#moreNamesrvs)
    await this.#present.start()
  }

  /** Sets the NameServers besides those of the settings. */
  registerAlso(namesrvs: readonly string[]): void {
    this.#moreNamesrvs = namesrvs
    this.#present?.registerAlso(namesrvs)
  }

  /** Called when the broker no longer waits for the catalogue. Registers the topics that it has left out. */
  cleared(): void {
    if (this.#present && this.#isWaiting) void this.announce()
  }

  /** Stops registering. The entry stays until the connections close, or another broker replaces it. */
  pause(): void {
    this.#present?.pause()
    this.#present = undefined
  }

  async unregister(): Promise<void> {
    const present = this.#present
    this.#present = undefined
    await present?.stop()
  }

  uploadTo(namesrv: string): TopicUpload | undefined {
    return this.#present?.uploadTo(namesrv)
  }

  /** Asks the NameServers for the master of this slave. Undefined when none is registered. */
  async findMaster(): Promise<RegisteredMaster | undefined> {
    return this.#present?.findMaster()
  }

  /** See `BrokerRegistration.connectionClosed`. */
  connectionClosed(address: string): void {
    this.#present?.connectionClosed(address)
  }

  /** See `BrokerRegistration.checkSoon`. */
  checkSoon(address: string): void {
    this.#present?.checkSoon(address)
  }
}
