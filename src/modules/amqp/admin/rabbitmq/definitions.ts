import { countText } from '../../../../admin/output/rows.ts'
import { done, JsonOnly, type Output } from '../../../../admin/verb.ts'
import { groupedBy } from '../../../../base/lists.ts'
import { firstFew } from '../../../../base/written/first-few.ts'
import { type DefinitionsReport, problemCountOf } from '../../model/types/definitions-report.ts'
import { type ManagementApi, pathOf } from './management-api.ts'

export function importDefinitions(
  target: ManagementApi,
  vhost: string | undefined,
  content: Buffer,
): Promise<DefinitionsReport> {
  return target.json(`${pathOf('definitions', vhost)}?report=true`, content)
}

/** Formats an import report with the items that failed. Warnings with the same reason share a line. */
export function reportOutput({ problems, taken }: DefinitionsReport, ...lastLines: string[]): Output {
  const failures = problems.filter(({ isFailure }) => isFailure)
  const warnings = groupedBy(
    problems.filter(({ isFailure }) => !isFailure),
    ({ reason }) => reason,
  )
  const lines = [
    `Imported: ${countsText(taken)}.`,
    ...[...warnings].map(
      ([reason, same]) => `Warning: ${firstFew(same.map(({ item }) => item)).join(', ')}: ${reason}`,
    ),
    ...failures.map(({ item, reason }) => `Not taken: ${item}: ${reason}`),
    ...lastLines,
  ]
  const failure =
    failures.length > 0
      ? `The import is not complete: ${countText(problemCountOf(failures), 'item')} not taken.`
      : undefined
  return { ...done(lines, { taken: new JsonOnly(taken), problems: new JsonOnly(problems) }), failure }
}

export function countsText(counts: DefinitionsReport['taken']): string {
  return (
    Object.entries(counts)
      .map(([name, count]) => `${name.replace('_', ' ')} ${count}`)
      .join(', ') || 'nothing'
  )
}
