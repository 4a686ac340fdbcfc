// Runs an operation for a front end: first admit(), then run().
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "admin/fields.h"
#include "admin/operation.h"
#include "admin/services.h"

namespace kvstore::admin {

// One call of an operation, as its handler sees it.
//
// Runs on  The main core.
class Call {
public:
    Call(const Services& services,
         const Operation& operation,
         kv::CallContext context,
         Fields fields = {})
        : services_(services),
          operation_(operation),
          context_(std::move(context)),
          fields_(std::move(fields)) {}

    [[nodiscard]] const Services& services() const { return services_; }
    [[nodiscard]] const kv::CallContext& context() const { return context_; }
    [[nodiscard]] const Fields& fields() const { return fields_; }
    [[nodiscard]] env::Env& env() const { return services_.kv.env(); }

    // Checks the operation's permission, and audits the call as `action`, which names no key.
    // Errors: those of access::Authorizer::authorize_action().
    Status authorize(std::string_view action) const;

private:
    const Services& services_;
    const Operation& operation_;
    kv::CallContext context_;
    Fields fields_;
};

// Checks the operation's permission and audits the call as `request`, unless the handler does
// (Operation::audits_details).
// Requires: the caller has logged in, and `access` belongs to the calling core.
// Errors:   those of access::Authorizer::authorize_action().
Status admit(access::Access& access,
             const Operation& operation,
             const kv::CallContext& context,
             std::string_view request);

// Checks the fields and runs the handler.
// Requires: admit() has passed, and the task runs on the main core.
// Errors:   those of Fields::check() and of the handler.
Reply run(const Services* services,
          const Operation* operation,
          kv::CallContext context,
          boost::json::object fields);

// Parses the fields of a front end that sends them as one JSON object. Empty text has none.
// Errors: kInvalidArgument, also for a field that is not declared; kTooLarge.
Result<boost::json::object> parse_fields(const Operation& operation, std::string_view text);

// Returns: valid UTF-8, although names and reasons from older nodes and the system may not be.
[[nodiscard]] std::string result_text(const boost::json::object& result);
// "ok", or the error without any text that may name a key.
[[nodiscard]] std::string without_keys(const Status& health);

}  // namespace kvstore::admin
