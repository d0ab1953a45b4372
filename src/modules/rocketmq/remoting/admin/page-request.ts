import type { PageRequest } from '../../../../broker/tables/metadata/metadata-page.ts'
import type { Request } from '../../../../protocol/frame/request.ts'

const INT32_MAX = 2_147_483_647

/**
 * Returns the requested page of a table. Undefined for tools before 5.3.4, which request the whole
 * table.
 * @throws MqError invalidParameter
 */
export function pageRequestOf(
  request: Request,
  seqName: string,
  countMaxName: string,
): PageRequest | undefined {
  const isPaged = [seqName, countMaxName, 'dataVersion'].some(
    (name) => request.optionalText(name) !== undefined,
  )
  if (!isPaged) return undefined
  return {
    seq: request.optionalInteger(seqName, 0),
    countMax: request.optionalInteger(countMaxName, INT32_MAX),
    dataVersion: request.optionalText('dataVersion') ?? '',
  }
}
