import { ActionIcon, Group, Loader, Popover, Stack, Text, Title } from '@mantine/core'
import { useForceUpdate, useInterval } from '@mantine/hooks'
import { RefreshCw, SquareTerminal } from 'lucide-react'
import { type ReactNode, useId } from 'react'
import type { Result } from '../api/http.ts'
import type { VerbQuery } from '../api/queries.ts'
import { secondsText } from '../text/format.ts'
import { t } from '../text/language.ts'
import { Command } from './command.tsx'
import { ErrorNotice, Notices } from './notice.tsx'

interface PanelProps {
  readonly title: string
  readonly actions?: ReactNode
  readonly children: ReactNode
}

/** A part of a page with its heading. */
export function Panel({ title, actions, children }: PanelProps): ReactNode {
  const id = useId()
  return (
    <Stack component="section" className="panel" gap="xs" aria-labelledby={id}>
      <Group justify="space-between" gap="xs">
        <Title order={2} id={id}>
          {title}
        </Title>
        <Group gap={6}>{actions}</Group>
      </Group>
      {children}
    </Stack>
  )
}

interface VerbPanelProps<Row, Fields> {
  readonly title: string
  readonly query: VerbQuery<Row, Fields>
  readonly actions?: ReactNode
  readonly children: (rows: readonly Row[], result: Result<Row, Fields>) => ReactNode
}

const NO_ROWS: readonly never[] = []

/** Shows the result of a verb, with its age and its command. After an error the last result stays. */
export function VerbPanel<Row, Fields>({
  title,
  query,
  actions,
  children,
}: VerbPanelProps<Row, Fields>): ReactNode {
  const { data, error, dataUpdatedAt, isLoading, refetch } = query
  const tools = (
    <>
      {actions}
      {data && <Age sinceMs={dataUpdatedAt} />}
      <ActionIcon variant="subtle" color="gray" aria-label={t('Refresh')} onClick={() => void refetch()}>
        <RefreshCw size={15} />
      </ActionIcon>
      {data && <Equivalents command={data.command} url={data.url} />}
    </>
  )
  return (
    <Panel title={title} actions={tools}>
      <ErrorNotice error={error} />
      <Notices tone="warning" lines={data?.warnings} />
      {isLoading && <Loader size="sm" mx="auto" my="md" role="status" aria-label={t('Loading')} />}
      {data && children(data.rows ?? NO_ROWS, data)}
    </Panel>
  )
}

function Age({ sinceMs }: { readonly sinceMs: number }): ReactNode {
  useInterval(useForceUpdate(), 1000, { autoInvoke: true })
  return (
    <Text size="xs" c="dimmed">
      {t('{age} ago', { age: secondsText(Math.max(Math.floor((Date.now() - sinceMs) / 1000), 0)) })}
    </Text>
  )
}

/** The same call for a terminal and for scripts. */
function Equivalents({ command, url }: { readonly command: string; readonly url: string }): ReactNode {
  return (
    <Popover position="bottom-end" shadow="md" trapFocus returnFocus>
      <Popover.Target>
        <ActionIcon variant="subtle" color="gray" aria-label={t('Show the command')}>
          <SquareTerminal size={16} />
        </ActionIcon>
      </Popover.Target>
      <Popover.Dropdown maw="min(36rem, 95vw)">
        <Stack gap="xs">
          <Command text={command} />
          <Command text={new URL(url, location.href).href} />
        </Stack>
      </Popover.Dropdown>
    </Popover>
  )
}
