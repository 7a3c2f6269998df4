//! Write coalescing for peer connections: frames that become ready together share a TLS record and a system call.
//!
//! HTTP/2 flushes after each response, and Tokio runs the connection's task directly after the task that woke it. Without
//! coalescing, a burst of a hundred responses would cost a hundred TLS records and as many system calls, on both sides. A flush
//! of a small buffer therefore yields once, so that the other ready tasks can add their frames. It never waits for a timer or
//! for more data, and adds only a microsecond or two to a lone call.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, BufWriter, ReadBuf};

/// Fits an HTTP/2 frame of the default maximum size (16 KiB) and the bytes buffered before it.
const BUFFER_BYTES: usize = 32 * 1024;
/// A flush with at least this many bytes buffered does not yield.
const FLUSH_THRESHOLD_BYTES: usize = 8 * 1024;

#[derive(Debug)]
pub(super) struct CoalescingWriter<S> {
    inner: BufWriter<S>,
    /// Whether the flush in progress has already yielded to the scheduler.
    has_yielded: bool,
}

impl<S: AsyncWrite> CoalescingWriter<S> {
    pub(super) fn new(stream: S) -> Self {
        Self {
            inner: BufWriter::with_capacity(BUFFER_BYTES, stream),
            has_yielded: false,
        }
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for CoalescingWriter<S> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_read(cx, buf)
    }
}

/// Deliberately not vectored: h2 then copies frames of up to 1 KiB into one buffer instead of flushing after each.
impl<S: AsyncWrite + Unpin> AsyncWrite for CoalescingWriter<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.inner).poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if !self.has_yielded && (1..FLUSH_THRESHOLD_BYTES).contains(&self.inner.buffer().len()) {
            self.has_yielded = true;
            // Yield: Tokio puts a task that wakes itself at the back of the run queue.
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        let flushed = ready!(Pin::new(&mut self.inner).poll_flush(cx));
        self.has_yielded = false;
        Poll::Ready(flushed)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    use super::*;

    /// Records the size of every write that reaches it.
    #[derive(Default)]
    struct WriteRecorder(Vec<usize>);

    impl AsyncWrite for WriteRecorder {
        fn poll_write(mut self: Pin<&mut Self>, _: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
            self.0.push(buf.len());
            Poll::Ready(Ok(buf.len()))
        }

        fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
            Poll::Ready(Ok(()))
        }

        fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
            Poll::Ready(Ok(()))
        }
    }

    #[tokio::test]
    async fn writes_during_a_yielded_flush_are_coalesced() {
        let mut stream = CoalescingWriter::new(WriteRecorder::default());
        stream.write_all(&[0; 9]).await.expect("write");
        assert!(
            stream.flush().now_or_never().is_none(),
            "the first flush lets others go first"
        );
        stream.write_all(&[0; 100]).await.expect("write");
        assert!(stream.flush().now_or_never().is_some(), "the second one does not wait");
        stream.write_all(&[0; 5]).await.expect("write");
        stream.flush().await.expect("flush");
        assert_eq!(stream.inner.get_ref().0, [109, 5]);
    }

    #[tokio::test]
    async fn nothing_is_lost_when_a_connection_is_closed_without_a_flush() {
        let (ours, mut theirs) = tokio::io::duplex(64);
        let mut stream = CoalescingWriter::new(ours);
        stream.write_all(b"last words").await.expect("write");
        stream.shutdown().await.expect("shut down");
        let mut received = String::new();
        theirs.read_to_string(&mut received).await.expect("read");
        assert_eq!(received, "last words");
    }
}
