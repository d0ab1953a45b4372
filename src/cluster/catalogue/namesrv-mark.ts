import type { Scope } from '../../base/scope.ts'
import { CATALOGUE_NAMESPACE } from '../../protocol/catalogue/status.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import type { Participant } from './participant.ts'
import { markAt, REQUEST_TIMEOUT_MS } from './survey.ts'

const CHECK_MS = 1000

/** Stores the cluster id at the NameServers, so that they follow its users, and so that a new broker waits even if all joined ones are down. */
export function markNameServers({ broker, seat: { peers } }: Participant, scope: Scope): void {
  const { client, clusterName, namesrvAddrs } = peers
  const extFields = {
    namespace: CATALOGUE_NAMESPACE,
    key: clusterName,
    value: broker.catalogue.position.clusterId,
  }
  /** A NameServer can lose its keys only together with its connections. */
  const marked = new WeakSet<object>()
  const mark = async (namesrv: string): Promise<void> => {
    const connection = client.connected(namesrv)
    if (!connection || marked.has(connection)) return
    const stored = await markAt(peers, namesrv)
    if (stored === undefined || (stored !== extFields.value && broker.catalogue.isKeeper)) {
      const { code, remark } = await client.invoke(
        namesrv,
        { code: RequestCode.PUT_KV_CONFIG, extFields },
        REQUEST_TIMEOUT_MS,
      )
      if (code !== ResponseCode.SUCCESS)
        broker.host.log.warn({ namesrv, error: remark }, 'could not store the cluster id at a NameServer')
    }
    marked.add(connection)
  }
  // the registration logs lost connections
  const markAll = async (): Promise<void> => void (await Promise.allSettled(namesrvAddrs.map(mark)))
  void markAll()
  scope.every(CHECK_MS, markAll)
}
