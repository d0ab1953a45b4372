import type { Broker } from '../../broker/broker.ts'
import type { RemotingClient } from '../../remoting/remoting-client.ts'
import type { ServingClearance } from '../clearance.ts'
import {
  BrokerRegistration,
  type RegisteredMaster,
  type RegistrationSettings,
} from './broker-registration.ts'
import { NameClaim } from './name-claim.ts'
import type { TopicUpload } from './topic-upload.ts'

/** A broker's registration at the NameServers. It keeps one name claim, and creates a `BrokerRegistration` per role. */
export class Registration {
  readonly claim: NameClaim
  /** Called before the broker registers, once for each of its roles. */
  onAnnounce: () => void = () => undefined
  readonly #broker: Broker
  readonly #client: Pick<RemotingClient, 'invoke' | 'connected'>
  readonly #settings: RegistrationSettings | undefined
  readonly #clearance: ServingClearance
  #isWaiting = false
  #moreNamesrvs: readonly string[] = []
  #current: BrokerRegistration | undefined

  /** @param settings undefined if the broker registers nowhere */
  constructor(
    broker: Broker,
    client: Pick<RemotingClient, 'invoke' | 'connected'>,
    settings: RegistrationSettings | undefined,
    clearance: ServingClearance,
  ) {
    this.#clearance = clearance
    this.#broker = broker
    this.#client = client
    this.#settings = settings
    this.claim = new NameClaim(broker, client)
  }

  /** Why clients cannot find the broker. Undefined if at least one NameServer has it, or none is set. */
  get problem(): string | undefined {
    return this.claim.registrationProblem ?? this.#clearance.problem ?? this.#current?.problem
  }

  /** Whether the broker may register, but no NameServer has its topics yet. */
  get isPending(): boolean {
    const { isStandby, registrationProblem } = this.claim
    return !isStandby && registrationProblem === undefined && this.#current?.problem !== undefined
  }

  /** This slave's former brokerName, if it has a different one now and replicates no master. */
  get groupBefore(): string | undefined {
    return this.#current?.groupBefore
  }

  /** Registers with the NameServers, now and periodically. A later call does so in the broker's new role. */
  async announce(): Promise<void> {
    const settings = this.#settings
    if (!settings) return
    this.onAnnounce()
    this.#current?.pause()
    this.#isWaiting = !this.#clearance.isCleared
    this.#current = new BrokerRegistration(this.#broker, {
      client: this.#client,
      claim: this.claim,
      settings: { ...settings, isWaiting: this.#isWaiting },
    })
    this.#current.registerAlso(this.#moreNamesrvs)
    await this.#current.start()
  }

  /** Sets further NameServers to register with, besides those in the settings. */
  registerAlso(namesrvs: readonly string[]): void {
    this.#moreNamesrvs = namesrvs
    this.#current?.registerAlso(namesrvs)
  }

  /** Called when the broker no longer waits for the catalogue. Registers the topics that it has left out. */
  onServingAllowed(): void {
    if (this.#current && this.#isWaiting) void this.announce()
  }

  /** Stops registering. The entry stays until the connections close, or another broker replaces it. */
  pause(): void {
    this.#current?.pause()
    this.#current = undefined
  }

  async unregister(): Promise<void> {
    const present = this.#current
    this.#current = undefined
    await present?.stop()
  }

  uploadTo(namesrv: string): TopicUpload | undefined {
    return this.#current?.uploadTo(namesrv)
  }

  /** Asks the NameServers for the master of this slave. Undefined when none is registered. */
  async findMaster(): Promise<RegisteredMaster | undefined> {
    return this.#current?.findMaster()
  }

  /** Registers again soon if the closed connection was to a NameServer. */
  connectionClosed(address: string): void {
    this.#current?.connectionClosed(address)
  }

  /** Checks the registration soon if the address is a NameServer's. */
  checkSoon(address: string): void {
    this.#current?.checkSoon(address)
  }
}
