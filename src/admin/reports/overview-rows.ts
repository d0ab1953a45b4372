import { sizeText } from '../../base/written/amounts.ts'
import { countText } from '../output/rows.ts'
import type { Row, VerbContext } from '../verb.ts'
import { lagSecondsOf } from './group-health.ts'
import type { ClusterDestination, Overview } from './overview.ts'

/** Builds the rows of destinations. `name` is the one that clients use, also for a Kafka topic or group. */
export async function destinationRows(
  { spelling }: VerbContext,
  all: readonly ClusterDestination[],
): Promise<Row[]> {
  for (const kind of ['topic', 'group'] as const)
    await spelling.loadFor(
      kind,
      all.flatMap((each) => (each.kind === kind ? each.name : [])),
    )
  return all.map((each): Row => {
    const { backlog, broker, bytes, consumers, deadLetters, hasContradiction, kind, name, state, vhost } =
      each
    return {
      ...{ kind, name, vhost, broker, state, hasContradiction },
      ...((kind === 'topic' || kind === 'group') && { [kind]: name, name: spelling.shownName(kind, name) }),
      ...{ backlog, ageSeconds: lagSecondsOf({ ageMs: each.ageMs }), deadLetters, bytes, consumers },
      inPerSecond: each.inPerSecond && Math.round(each.inPerSecond * 100) / 100,
      outPerSecond: each.outPerSecond && Math.round(each.outPerSecond * 100) / 100,
    }
  })
}

export function totalsText({ backlog, bytes, deadLetters }: Overview['totals']): string {
  const size = bytes > 0 ? `, ${sizeText(bytes)} stored` : ''
  return `All protocols: ${countText(backlog, 'unread message')}, ${countText(deadLetters, 'dead letter')}${size}.`
}
