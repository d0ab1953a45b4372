import { Button, type ButtonProps, Loader } from '@mantine/core'
import type { MouseEvent, ReactNode, Ref } from 'react'

interface ActionButtonProps extends ButtonProps {
  readonly isRunning: boolean
  /** Default: it submits its form. */
  readonly onClick?: () => void
  readonly ref?: Ref<HTMLButtonElement>
}

/** Starts a request, and ignores clicks while that runs. A disabled button would lose the focus of the keyboard. */
export function ActionButton({ isRunning, onClick, ...props }: ActionButtonProps): ReactNode {
  const click = (event: MouseEvent): void => {
    // the second click of a double click would confirm the preview of the first
    if (isRunning || event.detail > 1) event.preventDefault()
    else onClick?.()
  }
  return (
    <Button
      {...props}
      type={onClick ? 'button' : 'submit'}
      aria-disabled={isRunning}
      leftSection={isRunning && <Loader size={14} color="currentColor" />}
      onClick={click}
    />
  )
}
