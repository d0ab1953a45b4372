import { Component, type ReactNode } from 'react'
import { Notice } from '../parts/notice.tsx'
import { t } from '../text/language.ts'

interface State {
  readonly message?: string
}

/** Keeps the navigation usable when a page fails. React offers this only for classes. */
export class ErrorBoundary extends Component<{ readonly children: ReactNode }, State> {
  override state: State = {}

  static getDerivedStateFromError(error: unknown): State {
    return { message: String(error) }
  }

  override render(): ReactNode {
    const { message } = this.state
    if (message === undefined) return this.props.children
    return <Notice tone="bad">{t('This page has failed. Load it again. {message}', { message })}</Notice>
  }
}
