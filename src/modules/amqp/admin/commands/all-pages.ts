import type { Cluster } from '../../../../admin/cluster/cluster.ts'
import type { RequestId } from '../../../../admin/cluster/servers.ts'
import { decodeJsonReport } from '../../../../protocol/body/json-report.ts'
import type { VhostPage } from '../../model/types/vhost-reports.ts'

/** Reads a list to its end. @returns the last page, with the items of all pages */
export async function allPages<Page extends VhostPage<object>>(
  cluster: Cluster,
  address: string,
  code: RequestId,
): Promise<Page> {
  const items: object[] = []
  for (;;) {
    const page = decodeJsonReport<Page>((await cluster.broker(address, code, { skip: items.length })).body)
    for (const item of page.items) items.push(item)
    if (page.items.length === 0 || items.length >= page.total) return { ...page, items }
  }
}
