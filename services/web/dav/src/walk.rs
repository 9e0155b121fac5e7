//! Turning a collection's objects into text, a page at a time and off the async threads.

use std::collections::VecDeque;
use std::ops::ControlFlow;

use futures::{StreamExt as _, stream};
use postino_proto::store::v1::{Collection, CollectionObject, ReadObjectsRequest};
use postino_web_login::Problem;

use crate::failure::Result;
use crate::folder::Folder;
use crate::response::{CHUNK, Chunks};

/// The most objects of one blocking task, which goes on after the client has left.
const BATCH: usize = 1000;

/// Writes the text for objects.
pub(crate) trait Visitor: Send + 'static {
    /// Sees the collection as it was when a page was read.
    fn page(&mut self, _: &Collection) -> Result<()> {
        Ok(())
    }

    fn object(&mut self, object: &CollectionObject, out: &mut String) -> Result<ControlFlow<()>>;

    /// Called last, also after a break.
    fn finish(&mut self, _out: &mut String) {}
}

struct Walk {
    folder: Folder,
    reads: VecDeque<ReadObjectsRequest>,
    objects: VecDeque<CollectionObject>,
    visitor: Box<dyn Visitor>,
}

/// Visits all pages of these reads, as fast as the client takes the text.
pub(crate) fn walk(
    folder: Folder,
    reads: Vec<ReadObjectsRequest>,
    visitor: Box<dyn Visitor>,
) -> Chunks {
    let walk = Walk {
        folder,
        reads: reads.into(),
        objects: VecDeque::new(),
        visitor,
    };
    stream::try_unfold(Some(walk), step).boxed()
}

async fn step(walk: Option<Walk>) -> Result<Option<(String, Option<Walk>)>> {
    let Some(mut walk) = walk else {
        return Ok(None);
    };
    if walk.objects.is_empty()
        && let Some(mut read) = walk.reads.pop_front()
    {
        let page = walk.folder.read(read.clone()).await?;
        if let Some(collection) = &page.collection {
            walk.visitor.page(collection)?;
        }
        if !page.next.is_empty() {
            read.after = page.next;
            walk.reads.push_front(read);
        }
        walk.objects = page.objects.into();
    }
    blocking(|| walk.visit()).await.map(Some)
}

impl Walk {
    /// The next chunk, and the walk unless it has ended.
    fn visit(mut self) -> Result<(String, Option<Self>)> {
        let mut out = String::new();
        let later = self.objects.len().saturating_sub(BATCH);
        while out.len() < CHUNK
            && self.objects.len() > later
            && let Some(object) = self.objects.pop_front()
        {
            if self.visitor.object(&object, &mut out)?.is_break() {
                self.objects.clear();
                self.reads.clear();
            }
        }
        if self.objects.is_empty() && self.reads.is_empty() {
            self.visitor.finish(&mut out);
            return Ok((out, None));
        }
        Ok((out, Some(self)))
    }
}

pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T> + Send + 'static,
) -> Result<T> {
    postino_task::blocking(work)
        .await
        .map_err(Problem::unavailable)?
}
