//! The codec of streaming methods, which carry message bodies.

use prost::Message;
use tonic::Status;
use tonic::codec::{Codec, EncodeBuf, Encoder};
use tonic_prost::ProstCodec;

/// tonic's codec, except that it sizes the buffer before it encodes. A buffer that grows field by field
/// copies the bodies that it already holds.
#[derive(Debug)]
pub(crate) struct SizedCodec<T, U>(ProstCodec<T, U>);

impl<T, U> Default for SizedCodec<T, U> {
    fn default() -> Self {
        Self(ProstCodec::default())
    }
}

impl<T, U> Codec for SizedCodec<T, U>
where
    T: Message + Send + 'static,
    U: Message + Default + Send + 'static,
{
    type Encode = T;
    type Decode = U;
    type Encoder = SizedEncoder<<ProstCodec<T, U> as Codec>::Encoder>;
    type Decoder = <ProstCodec<T, U> as Codec>::Decoder;

    fn encoder(&mut self) -> Self::Encoder {
        SizedEncoder(self.0.encoder())
    }

    fn decoder(&mut self) -> Self::Decoder {
        self.0.decoder()
    }
}

#[derive(Debug)]
pub(crate) struct SizedEncoder<E>(E);

impl<E> Encoder for SizedEncoder<E>
where
    E: Encoder<Item: Message, Error = Status>,
{
    type Item = E::Item;
    type Error = Status;

    fn encode(&mut self, message: Self::Item, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        buffer.reserve(message.encoded_len());
        self.0.encode(message, buffer)
    }
}
