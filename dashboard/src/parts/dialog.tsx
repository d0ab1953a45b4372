import { Button, Modal } from '@mantine/core'
import { useMediaQuery, useWindowEvent } from '@mantine/hooks'
import { createContext, type ReactNode, use, useEffect, useRef, useState } from 'react'
import { useSession } from '../api/session.ts'
import { t } from '../text/language.ts'

interface Dialog {
  readonly title: string
  readonly content: ReactNode
  readonly isWide?: boolean
}

interface Dialogs {
  /** Does nothing while another one is open. */
  open(dialog: Dialog): void
  close(): void
  /** While a change runs, the dialog stays open: closing it would stop the change. */
  setBusy(isBusy: boolean): void
}

const DialogContext = createContext<Dialogs | undefined>(undefined)

export function useDialogs(): Dialogs {
  const dialogs = use(DialogContext)
  if (!dialogs) throw new Error('there is no DialogHost')
  return dialogs
}

/** Shows the one open dialog. It is above the pages, so it stays when the row that opened it disappears. */
export function DialogHost({ children }: { readonly children: ReactNode }): ReactNode {
  const [dialog, setDialog] = useState<Dialog>()
  const [isBusy, setBusy] = useState(false)
  const isPhone = useMediaQuery('(width < 48em)')
  const close = (): void => {
    if (!isBusy) setDialog(undefined)
  }
  const opener = useRef<Element>(null)
  const open = (next: Dialog): void => {
    opener.current ??= document.activeElement
    setDialog((old) => old ?? next)
  }
  useEffect(() => {
    if (dialog) return
    // the focus cannot return to a row that the change has removed
    if (opener.current?.isConnected === false) document.querySelector<HTMLElement>('main h1')?.focus()
    opener.current = null
  }, [dialog])
  useWindowEvent('hashchange', close)
  useWindowEvent('beforeunload', (event) => isBusy && event.preventDefault())
  return (
    <DialogContext value={{ open, close, setBusy }}>
      <div inert={dialog !== undefined}>{children}</div>
      <Modal.Root
        opened={dialog !== undefined}
        onClose={close}
        size={dialog?.isWide ? 820 : 'lg'}
        fullScreen={isPhone}
        closeOnClickOutside={false}
        transitionProps={{ duration: 0 }}
      >
        <Modal.Overlay />
        <Modal.Content>
          <Modal.Header role="none">
            <Modal.Title fw={650} fz="lg" style={{ overflowWrap: 'anywhere' }}>
              {dialog?.title}
            </Modal.Title>
            <Modal.CloseButton aria-label={t('Close the dialog')} disabled={isBusy} />
          </Modal.Header>
          <Modal.Body>{dialog?.content}</Modal.Body>
        </Modal.Content>
      </Modal.Root>
    </DialogContext>
  )
}

interface ChangeButtonProps {
  readonly label: string
  /** Of the dialog. Default: the label. */
  readonly title?: string
  /** `row`: a small one for tables. Default: `plain`. */
  readonly look?: 'main' | 'plain' | 'row'
  readonly isWide?: boolean
  /** The form. It keeps the properties that it has when the dialog opens. */
  readonly children: ReactNode
}

/** Opens a dialog that changes something. It is disabled in read-only mode. */
export function ChangeButton({
  label,
  title = label,
  look = 'plain',
  isWide = false,
  children,
}: ChangeButtonProps): ReactNode {
  const { open } = useDialogs()
  const isReadOnly = useSession().data?.isReadOnly === true
  return (
    <Button
      variant={look === 'main' ? 'filled' : 'default'}
      size={look === 'row' ? 'compact-sm' : 'sm'}
      disabled={isReadOnly}
      title={isReadOnly ? t('The dashboard is read-only.') : undefined}
      aria-haspopup="dialog"
      onClick={() => open({ title, isWide, content: children })}
    >
      {label}
    </Button>
  )
}
