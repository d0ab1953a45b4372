import { Button } from '@mantine/core'
import type { ReactNode } from 'react'
import { useVerb } from '../../api/queries.ts'
import { DataTable } from '../../parts/data-table.tsx'
import { useDialogs } from '../../parts/dialog.tsx'
import { Pill } from '../../parts/notice.tsx'
import { VerbPanel } from '../../parts/panel.tsx'
import { t } from '../../text/language.ts'

interface Check {
  readonly ok: string
  readonly isOk: boolean
  readonly what: string
  readonly finding: string
  readonly todo: string
}

/** `ternmq doctor` checks more than the list of problems, and takes longer. So it runs on demand. */
export function DoctorButton(): ReactNode {
  const { open } = useDialogs()
  return (
    <Button
      variant="default"
      aria-haspopup="dialog"
      onClick={() => open({ title: t('Check the cluster'), isWide: true, content: <Checks /> })}
    >
      {t('Check the cluster')}
    </Button>
  )
}

function Checks(): ReactNode {
  const query = useVerb<Check>('doctor', {}, { refreshMs: false })
  return (
    <VerbPanel title={t('Checks')} query={query}>
      {(rows) => (
        <DataTable
          label={t('Checks')}
          empty={t('Nothing matches.')}
          rows={rows}
          order={{ key: 'isOk', direction: 'ascending' }}
          columns={[
            { title: t('Result'), key: 'isOk', cell: resultOf },
            { title: t('Check'), key: 'what', kind: 'long' },
            { title: t('Finding'), key: 'finding', kind: 'long' },
            { title: t('What to do'), key: 'todo', kind: 'long' },
          ]}
        />
      )}
    </VerbPanel>
  )
}

function resultOf({ ok, isOk }: Check): ReactNode {
  if (ok === 'skipped') return <Pill tone="plain">{t('Skipped')}</Pill>
  return isOk ? <Pill tone="good">{t('OK')}</Pill> : <Pill tone="bad">{t('Failed')}</Pill>
}
