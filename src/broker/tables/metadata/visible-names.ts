import type { Clock } from '../../../base/host.ts'
import { WorkSlices } from '../../../base/work-slices.ts'
import type { PagedTable } from './metadata-page.ts'

/** The topic and group names that listings may show to a user without rights on the cluster. */
export interface VisibleNames {
  readonly hasTopic: (name: string) => boolean
  readonly hasGroup: (name: string) => boolean
}

/** Returns a table with only some entries, so that pages and totals leave out the others. */
export async function visiblePart<Entry>(
  table: PagedTable<Entry>,
  isVisible: (entry: Entry) => boolean,
  clock: Clock,
): Promise<PagedTable<Entry>> {
  const { dataVersion } = table
  const slices = new WorkSlices(clock)
  const entries: Entry[] = []
  for (const entry of table.configs()) {
    if (slices.isDue()) await slices.pause()
    if (isVisible(entry)) entries.push(entry)
  }
  return { dataVersion, count: entries.length, configs: () => entries }
}
