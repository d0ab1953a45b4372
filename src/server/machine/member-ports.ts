import type { Host } from '../../base/host.ts'
import { endpointOf, endpointText } from '../../base/written/address.ts'
import { peerAddressOf } from '../../protocol/catalogue/machines.ts'
import { advertisedHost, localHostOf } from '../config/addresses.ts'
import type { Config } from '../config/settings.ts'
import { freePort } from '../system/free-ports.ts'
import type { MachineState, Member } from './machine-state.ts'
import { withLocalPeers } from './peer-lists.ts'
import type { Site } from './reconcile.ts'

/** The addresses at which the Raft members of a machine listen for their groups. */
export class MemberPorts {
  readonly site: Site
  readonly #host: Pick<Host, 'net' | 'random'>
  readonly #config: Config
  /** By slot, if `listenPort` is 0. */
  readonly #peerPorts = new Map<number, number>()
  readonly #listenPorts = new Map<number, number>()

  /** @throws MqError badSetting if the machine has no address */
  constructor(
    host: Pick<Host, 'net' | 'random'>,
    config: Config,
    state: Pick<MachineState, 'givenAddress' | 'replicas'>,
  ) {
    const { bindAddress, brokerIP1, brokerIP2, haListenPort, listenPort, machineZone: zone } = config
    const nextPort = listenPort && listenPort + 1
    const given = state.givenAddress === '' ? undefined : endpointOf(state.givenAddress)
    if (given) this.site = { zone, host: given.host, peerPort: given.port }
    else if (state.replicas > 0) this.site = { zone, host: localHostOf(bindAddress), peerPort: nextPort }
    else
      this.site = {
        zone,
        host: brokerIP2 || brokerIP1 || advertisedHost(config),
        peerPort: haListenPort || nextPort,
      }
    this.#host = host
    this.#config = config
  }

  /**
   * Returns the members with these addresses in their `peers`.
   * @throws MqError portTaken
   */
  async addressed(members: readonly Member[]): Promise<Member[]> {
    const [site, ports] = [this.site, this.#peerPorts]
    if (site.peerPort > 0) return withLocalPeers(members, (slot) => peerAddressOf(site, slot))
    for (const { name, slot } of members) if (name !== '') await this.#choose(ports, slot)
    return withLocalPeers(members, (slot) => endpointText({ host: site.host, port: ports.get(slot) ?? 0 }))
  }

  /**
   * Returns ports for clients by slot, if `listenPort` is 0 and siblings must know them in advance to skip TLS.
   * @throws MqError portTaken
   */
  async listenPorts(members: readonly Member[]): Promise<ReadonlyMap<number, number>> {
    const { listenPort, tlsServerMode } = this.#config
    if (listenPort === 0 && tlsServerMode === 'enforcing')
      for (const { slot } of members) await this.#choose(this.#listenPorts, slot)
    return this.#listenPorts
  }

  async #choose(ports: Map<number, number>, slot: number): Promise<void> {
    const planned = new Set([...this.#peerPorts.values(), ...this.#listenPorts.values()])
    const port = ports.get(slot) ?? (await freePort(this.#host, this.#config.bindAddress, planned))
    if (!ports.has(slot)) ports.set(slot, port)
  }
}
