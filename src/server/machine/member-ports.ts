import type { Host } from '../../base/host.ts'
import { endpointOf, endpointText } from '../../base/written/address.ts'
import { peerAddressOf } from '../../protocol/catalogue/machines.ts'
import { advertisedHost, localHostOf } from '../config/addresses.ts'
import type { Config } from '../config/settings.ts'
import { freePort } from '../system/free-ports.ts'
import type { MachineMember, MachineState } from './machine-state.ts'
import { withLocalPeers } from './peer-lists.ts'
import type { MachineInfo } from './reconcile.ts'

/** Chooses the addresses at which this machine's Raft members listen for their peers. */
export class MemberPorts {
  readonly site: MachineInfo
  readonly #host: Pick<Host, 'net' | 'random'>
  readonly #config: Config
  /** The free ports chosen for Raft traffic if `listenPort` is 0, by port slot. */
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
   * Returns the members with this machine's Raft addresses filled into their `peers`.
   * @throws MqError portTaken
   */
  async withPeerAddresses(members: readonly MachineMember[]): Promise<MachineMember[]> {
    const [site, ports] = [this.site, this.#peerPorts]
    if (site.peerPort > 0) return withLocalPeers(members, (slot) => peerAddressOf(site, slot))
    for (const { name, slot } of members) if (name !== '') await this.#chooseFreePort(ports, slot)
    return withLocalPeers(members, (slot) => endpointText({ host: site.host, port: ports.get(slot) ?? 0 }))
  }

  /**
   * Picks each broker's client port in advance if `listenPort` is 0, as local processes skip TLS only for known ports.
   * @throws MqError portTaken
   */
  async listenPorts(members: readonly MachineMember[]): Promise<ReadonlyMap<number, number>> {
    const { listenPort, tlsServerMode } = this.#config
    if (listenPort === 0 && tlsServerMode === 'enforcing')
      for (const { slot } of members) await this.#chooseFreePort(this.#listenPorts, slot)
    return this.#listenPorts
  }

  async #chooseFreePort(ports: Map<number, number>, slot: number): Promise<void> {
    const planned = new Set([...this.#peerPorts.values(), ...this.#listenPorts.values()])
    const port = ports.get(slot) ?? (await freePort(this.#host, this.#config.bindAddress, planned))
    if (!ports.has(slot)) ports.set(slot, port)
  }
}
