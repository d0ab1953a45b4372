import { Progress, SimpleGrid, Stack, Text } from '@mantine/core'
import type { ReactNode } from 'react'
import { isForbidden } from '../../api/http.ts'
import { useVerb } from '../../api/queries.ts'
import type { BrokerRow } from '../../api/rows.ts'
import { useSession } from '../../api/session.ts'
import type { DestinationRow } from '../../parts/destinations.tsx'
import { Notice } from '../../parts/notice.tsx'
import { Figures, Page } from '../../parts/page.tsx'
import { VerbPanel } from '../../parts/panel.tsx'
import { bytesText, isKnown, numberText, percentText, UNKNOWN } from '../../text/format.ts'
import { t } from '../../text/language.ts'
import { withMissingMasters } from '../brokers/missing-masters.ts'
import { RateChart } from '../history/chart.tsx'
import { HistoryPanel } from '../history/history-panel.tsx'
import { DoctorButton } from './doctor.tsx'
import { Backlogs, Letters, Sizes, type Totals } from './largest.tsx'
import { Problems } from './problems.tsx'
import { RATES_REFRESH_MS, spanOf, useRates } from './rates.ts'

export function OverviewPage(): ReactNode {
  const brokers = useVerb<BrokerRow>('broker summary', {}, { refreshMs: RATES_REFRESH_MS })
  const overview = useVerb<DestinationRow, Totals>('cluster overview')
  const isSilent = useSession().isError
  // the cache has the result of the last visit
  const rates = useRates(brokers.isFetchedAfterMount ? brokers.data?.rows : undefined, brokers.dataUpdatedAt)
  const brokerRows = isSilent || brokers.isError ? undefined : brokers.data?.rows
  const totals = isSilent || overview.isError ? undefined : overview.data?.record
  const now = brokerRows && rates.at(-1)
  const upCount = brokerRows?.filter(({ isUp }) => isUp).length
  const totalFigures: [string, string][] = [
    [t('Unread messages'), numberText(totals?.backlog)],
    [
      totals?.areLettersOpen ? t('Open dead letters') : t('Dead letters'),
      numberText(totals?.areLettersKnown || totals?.deadLetters ? totals.deadLetters : undefined),
    ],
  ]
  if (isForbidden(brokers.error))
    return (
      <Page title={t('Overview')}>
        <Notice tone="plain">
          {t('You have no rights to the cluster, so you see only your topics and groups.')}
        </Notice>
        <Figures figures={totalFigures} />
        <Backlogs query={overview} />
        <Letters query={overview} />
      </Page>
    )
  return (
    <Page title={t('Overview')} actions={<DoctorButton />}>
      <Figures
        figures={[
          [t('In per second'), numberText(now?.inPerSecond)],
          [t('Out per second'), numberText(now?.outPerSecond)],
          ...totalFigures,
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
          <Backlogs query={overview} />
          <Letters query={overview} />
          <Sizes query={overview} />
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
