import { AppShell, Box, Burger, Button, Group, NavLink, Stack, Text } from '@mantine/core'
import { useDisclosure, useMediaQuery, useWindowEvent } from '@mantine/hooks'
import { useMutation } from '@tanstack/react-query'
import type { ReactNode } from 'react'
import { logOut, type Session, useSession } from '../api/session.ts'
import { ErrorNotice, Notice, Pill } from '../parts/notice.tsx'
import { Page } from '../parts/page.tsx'
import { timeZone } from '../text/format.ts'
import { t } from '../text/language.ts'
import { ClusterName } from './cluster-name.tsx'
import { ErrorBoundary } from './error-boundary.tsx'
import { GoTo } from './go-to.tsx'
import { menuGroups, type Section, sections } from './pages.ts'
import { ColorButton, LanguageButton } from './preferences.tsx'
import { hrefOf, useRoute } from './route.ts'
import { useProtocols } from './use-protocols.ts'

/** Header, navigation, and the page of the address. */
export function Layout({ session }: { readonly session: Session }): ReactNode {
  const { page, params } = useRoute()
  const isSilent = useSession().isError
  const [isOpen, menu] = useDisclosure()
  const isWide = useMediaQuery('(min-width: 62em)', true, { getInitialValueInEffect: false })
  useWindowEvent('hashchange', menu.close)
  const section = sections.find((each) => each.page === page || each.detail?.page === page)
  const { detail, List = UnknownPage } = section ?? {}
  // without its name, the queries of such a page would be about all items
  const View = detail?.page === page && params[detail.by] ? detail.View : List
  return (
    <AppShell
      header={{ height: 52 }}
      navbar={{ width: 236, breakpoint: 'md', collapsed: { mobile: !isOpen } }}
      padding={{ base: 'xs', sm: 'md' }}
    >
      <AppShell.Header>
        <Group h="100%" px="sm" gap="xs" wrap="nowrap">
          <Button className="skip" size="xs" onClick={() => document.querySelector('h1')?.focus()}>
            {t('Skip to the content')}
          </Button>
          <Burger
            opened={isOpen}
            onClick={menu.toggle}
            hiddenFrom="md"
            size="sm"
            aria-label={t('Menu')}
            aria-expanded={isOpen}
          />
          <img src="favicon.svg" alt="" width={28} height={28} />
          <Box mr="auto" miw={0}>
            <Text fw={700} size="lg" lh={1.1} style={{ whiteSpace: 'nowrap' }}>
              TernMQ
            </Text>
            <ClusterName />
          </Box>
          <Group gap="xs" wrap="nowrap" flex="none">
            <GoTo />
            <LanguageButton />
            <ColorButton />
          </Group>
        </Group>
      </AppShell.Header>
      <AppShell.Navbar p="xs" inert={!isWide && !isOpen} aria-label={t('Menu')} style={{ overflowY: 'auto' }}>
        <Navigation current={section} onChosen={menu.close} />
        <Account session={session} />
      </AppShell.Navbar>
      <AppShell.Main inert={!isWide && isOpen}>
        {isSilent && (
          <Box mb="md">
            <Notice tone="bad">{t('The server does not respond, so this page is out of date.')}</Notice>
          </Box>
        )}
        <ErrorBoundary key={`${page} ${params.name}`}>
          <View />
        </ErrorBoundary>
      </AppShell.Main>
    </AppShell>
  )
}

function Navigation({
  current,
  onChosen,
}: {
  readonly current: Section | undefined
  readonly onChosen: () => void
}): ReactNode {
  const isUsed = useProtocols()
  const isShown = (section: Section): boolean =>
    !section.protocol || isUsed[section.protocol] || section === current
  const linkOf = (section: Section): ReactNode => (
    <NavLink
      key={section.page}
      href={hrefOf(section.page)}
      label={t(section.title)}
      leftSection={<section.Icon size={17} />}
      active={section === current}
      aria-current={section === current ? 'page' : undefined}
      variant="filled"
      onClick={onChosen}
      px={10}
      py={4}
      bdrs="md"
    />
  )
  return menuGroups.map(({ pages, title }) => (
    <Box key={title ?? ''} role="group" aria-label={title && t(title)}>
      {title && (
        <Text size="xs" fw={600} c="dimmed" px={10} pt={10} pb={2} aria-hidden>
          {t(title)}
        </Text>
      )}
      {pages.flatMap((page) => sections.filter((each) => each.page === page && isShown(each))).map(linkOf)}
    </Box>
  ))
}

function Account({ session }: { readonly session: Session }): ReactNode {
  const logout = useMutation({ mutationFn: logOut })
  return (
    <Stack gap={6} mt="auto" p="xs" align="flex-start">
      {session.isReadOnly && <Pill tone="warning">{t('Read-only')}</Pill>}
      {session.user !== null && (
        <Group gap="xs" justify="space-between" w="100%">
          <Text size="sm" fw={600}>
            {session.user}
          </Text>
          <Button variant="default" size="compact-sm" onClick={() => logout.mutate()}>
            {t('Log out')}
          </Button>
        </Group>
      )}
      <ErrorNotice error={logout.error} />
      <Text size="xs" c="dimmed">
        {t('Time zone: {zone}', { zone: timeZone() })}
        <br />
        {t('Version {version}', { version: session.version })}
      </Text>
    </Stack>
  )
}

function UnknownPage(): ReactNode {
  return (
    <Page title={t('Unknown page')}>
      <Notice tone="plain">{t('This address has no page. Choose one from the menu.')}</Notice>
    </Page>
  )
}
