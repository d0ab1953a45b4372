import type { ReactNode } from 'react'
import type { VerbQuery } from '../../api/queries.ts'
import { Facts, factsOf } from '../../parts/page.tsx'
import { VerbPanel } from '../../parts/panel.tsx'
import { flagText, UNKNOWN } from '../../text/format.ts'
import { t } from '../../text/language.ts'

/** What queues and exchanges have in common. */
export interface Declared {
  readonly vhost: string
  readonly type: string
  readonly isDurable: boolean
  readonly isAutoDelete: boolean
  readonly policy?: string
  readonly argumentMap: object
  /** The arguments merged with the policies. */
  readonly settingMap?: object
}

export function Definition<Fields extends Declared>({
  query,
}: {
  readonly query: VerbQuery<never, Fields>
}): ReactNode {
  return (
    <VerbPanel title={t('Settings')} query={query}>
      {(_, { record }) =>
        record && (
          <Facts
            facts={[
              [t('Virtual host'), record.vhost],
              [t('Durable'), flagText(record.isDurable)],
              [t('Auto-delete'), flagText(record.isAutoDelete)],
              [t('Policy'), record.policy ?? UNKNOWN],
              ...factsOf(record.settingMap ?? record.argumentMap),
            ]}
          />
        )
      }
    </VerbPanel>
  )
}
