import { Group, SimpleGrid, Stack, Tabs, Text, Title } from '@mantine/core'
import { type ReactNode, useEffect, useRef } from 'react'
import { setParams, useRoute } from '../shell/route.ts'

interface PageProps {
  readonly title: string
  /** What the title names, such as "Topic". */
  readonly kind?: string
  /** Shown after the title. */
  readonly state?: ReactNode
  readonly actions?: ReactNode
  readonly children: ReactNode
}

/** The frame of each page. Its heading gets the focus, so that screen readers announce the page. */
export function Page({ title, kind, state, actions, children }: PageProps): ReactNode {
  const heading = useRef<HTMLHeadingElement>(null)
  useEffect(() => {
    heading.current?.focus({ preventScroll: true })
    scrollTo(0, 0)
  }, [])
  return (
    <Stack maw={1600} mx="auto">
      <title>{`${title} · TernMQ`}</title>
      <Group justify="space-between" align="flex-end" gap="xs">
        <div>
          {kind && (
            <Text size="xs" c="dimmed" fw={600}>
              {kind}
            </Text>
          )}
          <Group gap="xs">
            <Title order={1} ref={heading} tabIndex={-1}>
              {title}
            </Title>
            {state}
          </Group>
        </div>
        <Group gap="xs">{actions}</Group>
      </Group>
      {children}
    </Stack>
  )
}

/** The most important figures of a page, by their labels. */
export function Figures({
  figures,
}: {
  readonly figures: readonly (readonly [string, string])[]
}): ReactNode {
  return (
    <SimpleGrid component="dl" m={0} cols={{ base: 2, sm: 3, lg: figures.length }} spacing="sm">
      {figures.map(([label, value]) => (
        <Stack key={label} className="panel" gap={0} py="sm" justify="space-between">
          <Text component="dt" size="xs" c="dimmed" fw={600}>
            {label}
          </Text>
          <Text component="dd" fz={24} fw={650}>
            {value}
          </Text>
        </Stack>
      ))}
    </SimpleGrid>
  )
}

/** Names with their values. */
export function Facts({ facts }: { readonly facts: readonly (readonly [string, ReactNode])[] }): ReactNode {
  return (
    <dl className="facts">
      {facts.map(([name, value], index) => (
        <div key={index} style={{ display: 'contents' }}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  )
}

export function factsOf(table: object): [string, string][] {
  return Object.entries(table).map(([name, value]) => [
    name,
    (typeof value === 'string' && value) || JSON.stringify(value),
  ])
}

interface Tab {
  readonly name: string
  readonly title: string
  readonly content: ReactNode
}

/** Parts of a page. The address has the chosen one, and only that one loads its data. */
export function PageTabs({ tabs }: { readonly tabs: readonly Tab[] }): ReactNode {
  const { params } = useRoute()
  const chosen = tabs.find(({ name }) => name === params.tab) ?? tabs[0]
  return (
    <Tabs
      value={chosen?.name ?? null}
      onChange={(tab) => setParams({ tab: tab ?? undefined })}
      keepMounted={false}
    >
      <Tabs.List mb="md">
        {tabs.map(({ name, title }) => (
          <Tabs.Tab key={name} value={name}>
            {title}
          </Tabs.Tab>
        ))}
      </Tabs.List>
      {tabs.map(({ name, content }) => (
        <Tabs.Panel key={name} value={name}>
          <Stack>{content}</Stack>
        </Tabs.Panel>
      ))}
    </Tabs>
  )
}
