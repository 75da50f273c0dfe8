//! This crate defines the wire and disk formats.
//!
//! Every encoding begins with a version byte. Extensible parts carry a kind and a length, so a reader can
//! keep or relay data that it does not understand. Decoding is total and bounded: any input yields a value or
//! an error, in memory proportional to its length. Readers accept everything that writers produce.
//!
//! Formats never change: a new shape gets a new version beside the old one. `golden/` pins every format.
#![doc = include_str!("../FORMAT.md")]

mod access;
mod admission;
mod agreement;
mod base_vector;
mod borrow;
mod catalog;
mod change;
mod claim_term;
mod committed;
mod conflict_cursor;
mod cursor;
mod deadline;
mod definition;
mod envelope;
mod error;
mod exceptions;
mod fields;
mod frame;
mod function;
mod handshake;
mod head;
mod item_request;
mod item_response;
mod joined_item;
mod journal;
mod ledger_record;
pub mod limits;
mod listener_report;
mod live;
mod loss;
mod members;
mod page;
mod position;
mod preamble;
mod probe;
mod redis_acquisitions;
mod redis_message;
mod replica_table;
mod row;
mod rules;
mod session;
mod settled;
mod skim;
mod space;
mod start;
mod stored_rows;
mod tentative;
mod timeline;
mod tunnel_mark;
mod types;
mod vector;
mod version;
mod wire;

pub use access::{
    PRINCIPAL_HEADER, TokenFile, TokenReply, TokenRequest, decode_principal, encode_principal,
};
pub use admission::{AdmissionPolicy, DialingPeer, PeerRelation};
pub use agreement::{decode_voter_state, encode_voter_state};
pub use base_vector::BaseVector;
pub use borrow::BorrowRequest;
pub use catalog::{decode_catalog, encode_catalog};
pub use change::{
    ChangeDecoder, EncodedItems, change_dot, change_stamp, decode_change, seal, seal_with,
};
pub use committed::{decode_committed, encode_committed};
pub use conflict_cursor::{ConflictCursor, decode_conflict_cursor, encode_conflict_cursor};
pub use cursor::{ScanCursor, ScanOrder, decode_cursor, encode_cursor};
pub use definition::encode_definition;
pub use error::{DecodeError, EncodeError};
pub use exceptions::{decode_exceptions, encode_exceptions};
pub use frame::{
    BatchFrame, Echo, FRAME_HEADER_BYTES, Forward, Forwarded, Frame, FrameAssembler, FrameError,
    FrameHeader, FramePart, Hello, Publication, Purpose, RefusalCode, Welcome, decode_frame,
    encode_frame, split_frame,
};
pub use handshake::{
    HandshakeRefusal, Protocols, ReleaseTooOld, evidence_from_refusal, initial_donor,
    peer_requiring_transfer,
};
pub use head::{StoredHead, row_is_head};
pub use item_request::{ForwardedRequest, IndexQuery, ItemRequest, ScanRange};
pub use item_response::{ForwardedResponse, ItemResponse, Page};
pub use joined_item::{
    JoinedItem, decode_item_diff, decode_joined_item, encode_item_diff, encode_joined_item,
};
pub use journal::{
    FrameBase, JournalFrame, JournalFrameBuilder, JournalRecord, RelativeFrame, StreamStart,
};
pub use ledger_record::{decode_ledger_record, encode_ledger_record};
pub use listener_report::{
    ChannelDigest, CountsUpdate, ListenerAddresses, ListenerReport, ListenerStatus, SentinelStatus,
};
pub use page::{EncodedPage, PageDecoder, PathRange, encode_page, encode_root_row};
pub use position::{RegionPosition, decode_position, encode_position};
pub use preamble::{Preamble, TunnelKind};
pub use probe::{Probe, ProbeReply};
pub use redis_acquisitions::{KeyDigest, RedisAcquisitions};
pub use redis_message::RedisMessage;
pub use row::{
    decode_row, encode_row, encode_short_row, row_has_deadline, row_is_contested, row_is_tentative,
};
pub use session::{
    SessionKey, SessionToken, SessionTokenError, TOKEN_BYTES_MAX, decode_session, encode_session,
};
pub use skim::{Skimmed, skim_row};
pub use start::WireTags;
pub use stored_rows::RowReplicas;
pub use tentative::{decode_void_write, encode_void_write};
pub use timeline::{decode_timeline, encode_timeline};
pub use tunnel_mark::{TunnelClient, TunnelMark};
pub use version::{
    decode_feed_position, decode_tagged, decode_version, encode_feed_position, encode_tagged,
    encode_version,
};
