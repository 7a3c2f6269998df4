//! Writes of a connection that go out together.
//!
//! HTTP/2 flushes after each answer that becomes ready, and the scheduler runs the task of a connection right after the one
//! that woke it. So a hundred answers of one moment were a hundred TLS records and as many system calls, on both sides. Here
//! a flush lets everything run first that is ready to run: it costs a lone call a microsecond or two.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, BufWriter, ReadBuf};

/// Room for the longest frame of HTTP/2 and what goes before it.
const BUFFER_BYTES: usize = 32 * 1024;
/// What does not wait for more.
const FLUSH_THRESHOLD_BYTES: usize = 8 * 1024;

#[derive(Debug)]
pub(super) struct CoalescingWriter<S> {
    inner: BufWriter<S>,
    /// The present flush has let the others go first.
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

/// Not vectored, on purpose: h2 then puts frames up to a kilobyte side by side instead of flushing after each.
impl<S: AsyncWrite + Unpin> AsyncWrite for CoalescingWriter<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.inner).poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if !self.has_yielded && (1..FLUSH_THRESHOLD_BYTES).contains(&self.inner.buffer().len()) {
            self.has_yielded = true;
            // A task that wakes itself goes to the end of the queue.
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

    /// Notes the size of every write that reaches it.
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
