import { messageOf } from '../../base/errors.ts'
import { MACHINES } from '../../protocol/catalogue/machines.ts'
import type { Participant } from './participant.ts'
import { markAt } from './survey.ts'

const CHECK_MS = 1000

/**
 * Registers a broker with the NameServers of the other machines too, while they respond. Behind mapped ports, their
 * addresses can lead to another cluster, so each connection must show the id of this one.
 */
export function registerAtMachines({ broker, cluster, seat }: Participant): void {
  const [{ catalogue, host }, { client, namesrvAddrs, registration }] = [broker, cluster]
  const checked = new WeakSet<object>()
  const checking = new Set<string>()
  const isChecked = (namesrv: string): boolean => checked.has(client.connected(namesrv) ?? {})
  const wanted = (): string[] =>
    [...catalogue.all(MACHINES)].flatMap(([name, { namesrvAddr }]) =>
      namesrvAddr && name !== seat.settings.machineName && !namesrvAddrs.includes(namesrvAddr)
        ? namesrvAddr
        : [],
    )
  const register = (): void => registration.registerAlso(wanted().filter(isChecked))
  const check = async (namesrv: string): Promise<void> => {
    checking.add(namesrv)
    try {
      if ((await markAt(seat.peers, namesrv)) !== catalogue.position.clusterId) return
      checked.add(client.connected(namesrv) ?? {})
      register()
    } catch (error) {
      host.log.debug({ namesrv, error: messageOf(error) }, 'cannot reach the NameServer of a machine')
    } finally {
      checking.delete(namesrv)
    }
  }
  const update = (): void => {
    // a broker that waits for its name must not get it at a NameServer that does not know the holder yet
    if (seat.scope.isClosed || registration.claim.waitsFor !== undefined) return
    register()
    for (const namesrv of wanted()) if (!isChecked(namesrv) && !checking.has(namesrv)) void check(namesrv)
  }
  catalogue.watch(MACHINES, update)
  seat.scope.every(CHECK_MS, update)
  update()
}
