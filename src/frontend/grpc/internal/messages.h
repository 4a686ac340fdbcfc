// Protobuf messages on an exchange, and how calls end.
#pragma once

#include <cstddef>
#include <utility>

#include <google/protobuf/message.h>

#include <kvstore/v1/types.pb.h>

#include "async/task.h"
#include "base/bytes.h"
#include "base/id.h"
#include "base/status.h"
#include "http/call.h"
#include "proto/request.h"

namespace kvstore::grpc {

using Message = google::protobuf::Message;

using proto::parse_request;

// Reads the next request, and holds its memory on the exchange on top of `held_bytes`.
// Returns: that memory; 0 behind the last request.
// Errors:  those of Exchange::read() and parse_request(); kOverloaded.
async::Task<Result<std::size_t>> read_request(http::Exchange* exchange,
                                              Message* request,
                                              const std::size_t* held_bytes);
// The same for a method that takes exactly one.
async::Task<Status> read_only_request(http::Exchange* exchange, Message* request);

// Asks the memory budget before a large reply to a read is written.
// Errors: kOverloaded, kTooLarge: nothing was written.
Status write_if_room(http::Exchange& exchange, const Message& reply);

// Asks the memory budget for the values of one reply. The reply to a write cannot be refused, and
// one that is too large would end its connection.
class ReplyRoom {
public:
    explicit ReplyRoom(const http::Request& head) : head_(head) {}

    // Errors: kOverloaded, kTooLarge: the reply must do without these bytes.
    Status take(std::size_t bytes);
    // The reply was written.
    void reset() { bytes_ = 0; }

private:
    const http::Request& head_;
    std::size_t bytes_ = 0;
};

void put_error(const Status& why, v1::Error& error);
// With the error in its details. Ok where `why` is.
[[nodiscard]] http::CallEnd end_of(const Status& why);
[[nodiscard]] inline http::CallEnd end_of(Result<http::CallEnd> end) {
    return end.ok() ? *std::move(end) : end_of(end.status());
}
[[nodiscard]] http::CallEnd end_of(http::CallCode code, const v1::Error& error);
// The other way, for a client. The effect of an end without details is unknown.
[[nodiscard]] Status status_of(const v1::Error& error);
[[nodiscard]] Status status_of(const http::CallEnd& end);

}  // namespace kvstore::grpc
