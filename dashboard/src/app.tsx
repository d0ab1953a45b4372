import { Center, Loader } from '@mantine/core'
import { type ReactNode, useEffect, useState } from 'react'
import { useSession } from './api/session.ts'
import { DialogHost } from './parts/dialog.tsx'
import { ErrorNotice } from './parts/notice.tsx'
import { Layout } from './shell/layout.tsx'
import { Login } from './shell/login.tsx'
import { locale, t, useLanguage } from './text/language.ts'

/** The login, or the pages. */
export function App(): ReactNode {
  useLanguage()
  const { data: session, error } = useSession()
  const [wasLoggedIn, setWasLoggedIn] = useState(false)
  if (session?.isLoggedIn && !wasLoggedIn) setWasLoggedIn(true)
  const language = locale()
  useEffect(() => document.documentElement.setAttribute('lang', language), [language])
  if (!session)
    return (
      <Center component="main" mih="100dvh" p="md">
        {error ? <ErrorNotice error={error} /> : <Loader role="status" aria-label={t('Loading')} />}
      </Center>
    )
  if (session.needsLogin && !session.isLoggedIn) return <Login session={session} hasEnded={wasLoggedIn} />
  return (
    <DialogHost key={session.user}>
      <Layout session={session} />
    </DialogHost>
  )
}
