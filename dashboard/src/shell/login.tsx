import { Button, Center, Group, Stack, Text, TextInput, Title } from '@mantine/core'
import { useMutation } from '@tanstack/react-query'
import type { ReactNode } from 'react'
import { logIn, type Session, signOn } from '../api/session.ts'
import { ActionButton } from '../parts/action-button.tsx'
import { Form } from '../parts/form.tsx'
import { ErrorNotice, Notice } from '../parts/notice.tsx'
import { useFields } from '../parts/use-fields.ts'
import { t } from '../text/language.ts'
import { ColorButton, LanguageButton } from './preferences.tsx'

export function Login({
  session,
  hasEnded,
}: {
  readonly session: Session
  readonly hasEnded: boolean
}): ReactNode {
  const { values, text } = useFields({ user: '', secret: '' })
  // the secret is not an argument, which the cache of mutations would keep
  const login = useMutation({ mutationFn: () => logIn(values), gcTime: 0 })
  const provider = useMutation({ mutationFn: signOn })
  return (
    <Center component="main" mih="100dvh" p="md">
      <Form className="panel" onSubmit={() => login.mutate()}>
        <Stack w={320} maw="100%">
          <Group justify="space-between">
            <Group gap="xs">
              <img src="favicon.svg" alt="" width={32} height={32} />
              <Title order={1}>TernMQ</Title>
            </Group>
            <Group gap="xs">
              <LanguageButton />
              <ColorButton />
            </Group>
          </Group>
          {session.loginProblem === undefined ? (
            <>
              {session.hasSignOn && (
                <Button variant="default" loading={provider.isPending} onClick={() => provider.mutate()}>
                  {t('Log in with single sign-on')}
                </Button>
              )}
              <ErrorNotice error={provider.error} />
              {location.search === '?sign-on=failed' && provider.isIdle && (
                <Notice tone="bad">
                  {t('The single sign-on has failed. The log of the server has the cause.')}
                </Notice>
              )}
              <TextInput label={t('User')} autoComplete="username" required autoFocus {...text('user')} />
              <TextInput
                label={t('Secret key')}
                type="password"
                autoComplete="current-password"
                required
                {...text('secret')}
              />
              {hasEnded && login.isIdle && (
                <Notice tone="plain">{t('Your session has ended. Log in again.')}</Notice>
              )}
              <ErrorNotice error={login.error} />
              <ActionButton isRunning={login.isPending}>{t('Log in')}</ActionButton>
              <Text size="xs" c="dimmed">
                {t('Use a user of the broker. You are logged out after {time} without activity.', {
                  time: t('{count} min', { count: String(session.idleMinutes) }),
                })}
              </Text>
            </>
          ) : (
            <Notice tone="bad">{session.loginProblem}</Notice>
          )}
        </Stack>
      </Form>
    </Center>
  )
}
