import { messageOf } from '../../base/errors.ts'
import { MACHINES } from '../../protocol/catalogue/machines.ts'
import type { CatalogueOverview } from '../../protocol/catalogue/overview.ts'
import type { CatalogueParticipant } from './participant.ts'
import { clusterIdAt } from './survey.ts'

const CHECK_MS = 1000

/** Registers a broker with the NameServers of the other machines too, while they respond. */
export function registerAtMachines(own: CatalogueParticipant): void {
  const { broker, cluster, membership } = own
  const [{ catalogue, host }, { client, namesrvAddrs, registration }] = [broker, cluster]
  /** Connections whose NameServer is verified to belong to this cluster. */
  const checked = new WeakSet<object>()
  const checking = new Set<string>()
  /** NameServers whose machines follow this keeper. A cluster restored from a backup also lists the original's. */
  const followers = new Set<string>()
  let overview: Promise<CatalogueOverview> | undefined
  const isChecked = (namesrv: string): boolean => checked.has(client.connected(namesrv) ?? {})
  const wanted = (): { machine: string; namesrv: string }[] =>
    [...catalogue.all(MACHINES)]
      .map(([machine, { namesrvAddr: namesrv = '' }]) => ({ machine, namesrv }))
      .filter(
        ({ machine, namesrv }) =>
          machine !== membership.settings.machineName && namesrv !== '' && !namesrvAddrs.includes(namesrv),
      )
  const register = (): void =>
    registration.registerAlso(
      wanted()
        .map(({ namesrv }) => namesrv)
        .filter(isChecked),
    )
  const follows = async (machine: string, namesrv: string): Promise<boolean> => {
    if (followers.has(namesrv)) return true
    overview ??= own.overview()
    const { watchers } = await overview
    if (watchers.some(({ liveness, name }) => name === `machine:${machine}` && liveness === 'live'))
      followers.add(namesrv)
    return followers.has(namesrv)
  }
  const check = async (machine: string, namesrv: string): Promise<void> => {
    checking.add(namesrv)
    try {
      // Check the cluster id, because behind mapped ports the address can lead to another cluster.
      if ((await clusterIdAt(membership.peers, namesrv)) !== catalogue.position.clusterId) return
      const connection = client.connected(namesrv)
      if (connection && (await follows(machine, namesrv))) checked.add(connection)
      register()
    } catch (error) {
      host.log.debug({ namesrv, error: messageOf(error) }, 'cannot reach the NameServer of a machine')
    } finally {
      checking.delete(namesrv)
    }
  }
  const update = (): void => {
    // A broker that waits for its name must not claim it at a NameServer that does not know the current holder yet.
    if (membership.scope.isClosed || registration.claim.waitsFor !== undefined) return
    overview = undefined
    register()
    for (const { machine, namesrv } of wanted())
      if (!isChecked(namesrv) && !checking.has(namesrv)) void check(machine, namesrv)
  }
  catalogue.watch(MACHINES, update)
  membership.scope.every(CHECK_MS, update)
  update()
}
