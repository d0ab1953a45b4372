import { Progress, SimpleGrid, Stack, Text } from '@mantine/core'
import type { ReactNode } from 'react'
import { isForbidden } from '../../api/http.ts'
import { useVerb, type VerbQuery } from '../../api/queries.ts'
import type { BrokerRow, GroupRow } from '../../api/rows.ts'
import { useSession } from '../../api/session.ts'
import { DataTable } from '../../parts/data-table.tsx'
import { NameLink } from '../../parts/links.tsx'
import { Notice } from '../../parts/notice.tsx'
import { Figures, Page } from '../../parts/page.tsx'
import { VerbPanel } from '../../parts/panel.tsx'
import { bytesText, isKnown, numberText, percentText, sumOf, UNKNOWN } from '../../text/format.ts'
import { t } from '../../text/language.ts'
import { withMissingMasters } from '../brokers/missing-masters.ts'
import { LettersTable } from '../dead-letters/letters-table.tsx'
import { GroupState } from '../groups/group-state.tsx'
import { RateChart } from '../history/chart.tsx'
import { HistoryPanel } from '../history/history-panel.tsx'
import { DoctorButton } from './doctor.tsx'
import { Problems } from './problems.tsx'
import { RATES_REFRESH_MS, spanOf, useRates } from './rates.ts'

const LARGEST_COUNT = 10

export function OverviewPage(): ReactNode {
  const brokers = useVerb<BrokerRow>('broker summary', {}, { refreshMs: RATES_REFRESH_MS })
  const groups = useVerb<GroupRow>('group summary')
  const isSilent = useSession().isError
  // the cache has the result of the last visit
  const rates = useRates(brokers.isFetchedAfterMount ? brokers.data?.rows : undefined, brokers.dataUpdatedAt)
  const brokerRows = isSilent || brokers.isError ? undefined : brokers.data?.rows
  const groupRows = isSilent || groups.isError ? undefined : groups.data?.rows
  const now = brokerRows && rates.at(-1)
  const upCount = brokerRows?.filter(({ isUp }) => isUp).length
  const groupFigures: [string, string][] = [
    [t('Unread messages'), numberText(sumOf(groupRows?.map(({ lag }) => lag)))],
    lettersFigureOf(groupRows),
  ]
  if (isForbidden(brokers.error))
    return (
      <Page title={t('Overview')}>
        <Notice tone="plain">
          {t('You have no rights to the cluster, so you see only your topics and groups.')}
        </Notice>
        <Figures figures={groupFigures} />
        <Backlogs query={groups} />
        <Letters query={groups} />
      </Page>
    )
  return (
    <Page title={t('Overview')} actions={<DoctorButton />}>
      <Figures
        figures={[
          [t('In per second'), numberText(now?.inPerSecond)],
          [t('Out per second'), numberText(now?.outPerSecond)],
          ...groupFigures,
          [t('Brokers up'), brokerRows ? `${upCount} / ${withMissingMasters(brokerRows).length}` : UNKNOWN],
        ]}
      />
      <SimpleGrid cols={{ base: 1, lg: 2 }}>
        <Stack>
          <Problems />
          <VerbPanel title={t('Disks')} query={brokers}>
            {(rows) =>
              rows
                .filter(({ isUp }) => isUp)
                .map((row) => <Disk key={`${row.broker} ${row.id} ${row.address}`} broker={row} />)
            }
          </VerbPanel>
        </Stack>
        <Stack>
          <Backlogs query={groups} />
          <Letters query={groups} />
        </Stack>
      </SimpleGrid>
      <HistoryPanel
        subject={{ kind: 'broker' }}
        fallback={
          <VerbPanel title={t('Since this page was opened')} query={brokers}>
            {() => <RateChart rates={rates} marks={[]} {...spanOf(rates)} />}
          </VerbPanel>
        }
      />
    </Page>
  )
}

/** Those that were not redriven, if all brokers know that. */
function lettersFigureOf(groups: readonly GroupRow[] | undefined): [string, string] {
  const isOpenKnown = groups?.every(
    ({ deadLetters, deadLettersOpen }) => !deadLetters || isKnown(deadLettersOpen),
  )
  const counts = groups?.map((row) =>
    isOpenKnown ? (row.deadLettersOpen ?? row.deadLetters) : row.deadLetters,
  )
  return [isOpenKnown ? t('Open dead letters') : t('Dead letters'), numberText(sumOf(counts))]
}

function Letters({ query }: { readonly query: VerbQuery<GroupRow> }): ReactNode {
  return (
    <VerbPanel title={t('Dead letters')} query={query}>
      {(rows) => <LettersTable groups={rows} pageSize={LARGEST_COUNT} />}
    </VerbPanel>
  )
}

function Backlogs({ query }: { readonly query: VerbQuery<GroupRow> }): ReactNode {
  return (
    <VerbPanel title={t('Largest backlogs')} query={query}>
      {(rows) => (
        <DataTable
          label={t('Largest backlogs')}
          empty={t('No group has unread messages.')}
          rows={rows
            .filter(({ lag }) => (lag ?? 0) > 0)
            .sort((one, other) => (other.lag ?? 0) - (one.lag ?? 0))
            .slice(0, LARGEST_COUNT)}
          columns={[
            { title: t('Group'), key: 'group', cell: ({ group }) => <NameLink page="group" name={group} /> },
            { title: t('State'), cell: (row) => <GroupState group={row} /> },
            { title: t('Lag'), key: 'lag', kind: 'number' },
            { title: t('Lag in time'), key: 'lagSeconds', kind: 'seconds' },
          ]}
        />
      )}
    </VerbPanel>
  )
}

function Disk({
  broker: { address, broker, diskFreeBytes, diskPercent },
}: {
  readonly broker: BrokerRow
}): ReactNode {
  const name = `${broker} (${address ?? UNKNOWN})`
  return (
    <div>
      <Text size="sm">
        {`${name}: ${t('{percent} used, {free} free', { percent: percentText(diskPercent), free: bytesText(diskFreeBytes) })}`}
      </Text>
      {isKnown(diskPercent) && <Progress value={diskPercent} aria-label={name} />}
    </div>
  )
}
